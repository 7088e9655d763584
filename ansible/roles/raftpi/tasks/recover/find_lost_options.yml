---
# A name like pi2.local has no address while its board is off, so `raftpi restore` and `raftpi recover`
# must be told. Before they run, each board of the inventory is stopped, or named in raftpi_lost.
- name: Read the members that the board knows
  ansible.builtin.command:
    cmd: cat /etc/raftpi/raftpi.toml
    removes: /etc/raftpi/raftpi.toml
  register: _raftpi_board_settings
  changed_when: false

- name: Determine which boards are named as off
  ansible.builtin.set_fact:
    raftpi_lost_options: >-
      {{ (raftpi_members | rejectattr('host', 'equalto', inventory_hostname) | map(attribute='name') | list + raftpi_lost | raftpi_list)
      | raftpi_lost_options(_raftpi_board_settings.stdout) }}
