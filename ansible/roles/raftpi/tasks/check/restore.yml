---
- name: Check that no restore is unfinished
  ansible.builtin.fail:
    msg: "{{ raftpi_unfinished_lines }}"
  vars:
    raftpi_unfinished_lines: "{{ raftpi_surveys.values() | list | raftpi_unfinished_restore(raftpi_known_nodes.members != []) }}"
  when: not raftpi_awaits_backup and raftpi_unfinished_lines != []
  run_once: true
