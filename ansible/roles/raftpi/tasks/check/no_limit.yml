---
- name: Check that all boards are in this run
  ansible.builtin.assert:
    that: raftpi_left_out_hosts == []
    fail_msg: >-
      This playbook concerns all boards, but --limit leaves out {{ raftpi_left_out_hosts | join(', ') }}. Run it without
      --limit, also if a board is off. Nothing was changed
    quiet: true
  vars:
    raftpi_left_out_hosts: "{{ groups['raftpi'] | reject('in', ansible_play_hosts_all) | list }}"
  run_once: true
