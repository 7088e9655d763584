---
- name: List all differences, and count the restarts of the LED service
  ansible.builtin.set_fact:
    raftpi_differences: >-
      {{ raftpi_survey | raftpi_difference_texts(new_people=raftpi_new_people,
      file_differences=raftpi_file_differences + raftpi_permission_differences
      + raftpi_granted_rights.rights_files + raftpi_granted_rights.token_files + raftpi_trust.trusted_files,
      access_files=raftpi_access_files,
      service_files=raftpi_service_files + [raftpi_settings_file] if raftpi_changes else [],
      unit_differences=[] if raftpi_awaits_backup else raftpi_unit_differences) }}
    # systemd counts from 0 again after a manual restart.
    raftpi_lamp_restart_count: >-
      {{ '0' if raftpi_survey.units['raftpi-led.service'].ActiveState != 'active' or 'lamp' in raftpi_changes
      else raftpi_survey.units['raftpi-led.service'].NRestarts }}

- name: Print the changes
  ansible.builtin.debug:
    msg: "{{ raftpi_change_lines }}"
  vars:
    raftpi_change_lines: "{{ ansible_play_hosts | raftpi_differences_by_host(hostvars) | raftpi_each_once('Change') }}"
  when: raftpi_change_lines != []
  run_once: true

- name: Determine whether all boards are still as the survey has found them
  ansible.builtin.set_fact:
    raftpi_is_survey_valid: >-
      {{ raftpi_members_file is not changed
      and ansible_play_hosts | map('extract', hostvars, 'raftpi_differences') is not any
      and ansible_play_hosts | map('extract', hostvars, 'raftpi_changes') is not any
      and ansible_play_hosts | map('extract', hostvars, 'raftpi_is_new') is not any }}
