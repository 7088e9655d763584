---
# All boards that still have data of the old cluster must be stopped before there is a new one. Those
# that cannot be reached must be named in raftpi_lost. They leave the play without an error.
- name: Check that all other boards can be reached
  ansible.builtin.assert:
    that: raftpi_unreachable_names == []
    fail_msg: >-
      {{ raftpi_unreachable_names | join(', ') }} cannot be reached. Start what still works. If a board is lost for good, make sure
      that it stays off, and add -e raftpi_lost={{ (raftpi_lost_names + raftpi_unreachable_names) | join(',') }}. Nothing was changed
    quiet: true
  vars:
    raftpi_lost_names: "{{ raftpi_lost | raftpi_list }}"
    raftpi_unreachable_names: "{{ raftpi_members | raftpi_unreachable(hostvars) | difference(raftpi_lost_names) }}"
  run_once: true

- name: Leave out the lost boards
  ansible.builtin.meta: end_host
  when: _raftpi_probe is unreachable
