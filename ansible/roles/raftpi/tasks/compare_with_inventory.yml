---
- name: Determine whether the board has data
  ansible.builtin.set_fact:
    # A board without data has no vote, so nothing is lost if it restarts.
    raftpi_is_new: >-
      {{ not raftpi_survey.is_installed or not raftpi_survey.has_data
      or raftpi_initial_status.stdout | default('') | raftpi_is_empty(raftpi_own_member.id) }}

- name: Determine what differs from the inventory
  ansible.builtin.set_fact:
    raftpi_wanted_state: "{{ raftpi_wanted_state }}"
    # A service may have loaded a damaged file of the release.
    raftpi_changes: >-
      {{ raftpi_wanted_state | raftpi_changes(raftpi_installed_state, {} if raftpi_survey.damaged_files else raftpi_survey.in_force, raftpi_services)
      + (['address'] if raftpi_nmcli_arguments | default([]) else []) }}
    # Whether others must get a new address or key of this board as soon as it uses them.
    raftpi_has_new_identity: "{{ raftpi_own_member | raftpi_has_new_identity(raftpi_survey, raftpi_node_public) }}"
    # Until its turn, a running daemon uses its old address and key.
    raftpi_awaits_restart: >-
      {{ not raftpi_is_new and not ansible_check_mode
      and raftpi_survey.units['raftpi.service'].ActiveState == 'active' }}

- name: List all differences, and count the restarts of the LED service
  ansible.builtin.set_fact:
    raftpi_differences: >-
      {{ raftpi_survey.missing_packages | map('regex_replace', '^(.+)', 'the package \1 is missing')
      + raftpi_survey.missing_users | map('regex_replace', '^(.+)', 'the user \1 is missing')
      + raftpi_new_people | map('regex_replace', '$', ' is not in the group raftpi')
      + ['/opt/raftpi/current is missing'] * (raftpi_survey.current == '')
      + raftpi_survey.damaged_files[:10] | map('regex_replace', '$', ' is damaged')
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

# Without it, the board cannot even tell whether it may be restarted.
- name: Replace a raftpi.toml that cannot be read
  ansible.builtin.import_tasks: apply_files.yml
  vars:
    raftpi_files: "{{ [raftpi_settings_file] | raftpi_differing_files({}) if not raftpi_is_new and raftpi_survey.settings == {} else [] }}"
