---
- name: Determine whether the board has data, and the state that its services should have
  ansible.builtin.set_fact:
    # A board without data has no vote, so nothing is lost if it restarts.
    raftpi_is_new: >-
      {{ not raftpi_survey.is_installed or not raftpi_survey.has_data
      or raftpi_initial_status.stdout | default('') | raftpi_is_empty(raftpi_own_member.id) }}
    raftpi_wanted_state: "{{ raftpi_wanted_state }}"

- name: Determine what differs from the inventory
  ansible.builtin.set_fact:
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

# Without it, the board cannot even tell whether it may be restarted. If the old release refuses the
# new settings, nothing is written.
- name: Replace a raftpi.toml that cannot be read
  ansible.builtin.template:
    src: raftpi.toml.j2
    dest: /etc/raftpi/raftpi.toml
    owner: root
    group: root
    mode: "0644"
    validate: sh -c '/usr/local/bin/raftpi node --config "$0" --check; [ $? != 10 ]' %s
  failed_when: false
  when: not raftpi_is_new and raftpi_survey.settings == {}
