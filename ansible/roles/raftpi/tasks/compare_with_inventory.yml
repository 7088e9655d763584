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
    raftpi_changes: >-
      {{ raftpi_wanted_state | raftpi_changes(raftpi_installed_state, raftpi_survey.in_force, raftpi_services)
      + (['address'] if raftpi_nmcli_arguments | default([]) else []) }}
    # Whether others must get a new address or key of this board as soon as it uses them.
    raftpi_has_new_identity: "{{ raftpi_own_member | raftpi_has_new_identity(raftpi_survey, raftpi_node_public) }}"
    # Until its turn, a running daemon uses its old address and key.
    raftpi_awaits_restart: >-
      {{ not raftpi_is_new and not ansible_check_mode
      and raftpi_survey.units['raftpi.service'].ActiveState == 'active' }}

- name: Count the restarts of the LED service
  ansible.builtin.set_fact:
    # systemd counts from 0 again after a manual restart.
    raftpi_lamp_restart_count: >-
      {{ '0' if raftpi_survey.units['raftpi-led.service'].ActiveState != 'active' or 'lamp' in raftpi_changes
      else raftpi_survey.units['raftpi-led.service'].NRestarts }}
