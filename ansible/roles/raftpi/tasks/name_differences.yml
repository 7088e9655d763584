---
- name: List all differences, and count the restarts of the LED service
  ansible.builtin.set_fact:
    raftpi_differences: >-
      {{ raftpi_survey.missing_packages | map('regex_replace', '^(.+)', 'the package \1 is missing')
      + raftpi_survey.missing_users | map('regex_replace', '^(.+)', 'the user \1 is missing')
      + raftpi_new_people | map('regex_replace', '$', ' is not in the group raftpi')
      + ['/opt/raftpi/current is missing'] * (raftpi_survey.current == '')
      + raftpi_survey.damaged_files[:10] | map('regex_replace', '$', ' is damaged')
      + raftpi_survey.foreign_data | map('regex_replace', '$', ' does not belong to the user raftpi')
      + (raftpi_file_differences + raftpi_permission_differences
      + (raftpi_access_files.values() | list + (raftpi_service_files + [raftpi_settings_file] if raftpi_changes else []))
      | raftpi_differing_files(raftpi_survey.paths) + raftpi_unit_differences) | map(attribute='text') | unique }}
    # systemd counts from 0 again after a manual restart.
    raftpi_lamp_restart_count: >-
      {{ '0' if raftpi_survey.units['raftpi-led.service'].ActiveState != 'active' or 'lamp' in raftpi_changes
      else raftpi_survey.units['raftpi-led.service'].NRestarts }}

- name: Print what differs
  ansible.builtin.debug:
    msg: "{{ raftpi_differences | map('regex_replace', '^', inventory_hostname ~ ': ') }}"
  when: raftpi_survey.is_installed and raftpi_differences != []

- name: Determine whether all boards are still as the survey has found them
  ansible.builtin.set_fact:
    raftpi_is_survey_valid: >-
      {{ raftpi_members_file is not changed and raftpi_deleted_rights is not changed
      and ansible_play_hosts | map('extract', hostvars, 'raftpi_differences') is not any
      and ansible_play_hosts | map('extract', hostvars, 'raftpi_changes') is not any
      and ansible_play_hosts | map('extract', hostvars, 'raftpi_is_new') is not any }}
