---
# Find out who is a member. Boards that cannot be reached leave the play without an error. The host
# raftpi_leaving_host is asked only once: the others may have forgotten its key, so that it finds no leader.
- name: Get the status from every board, and wait for a leader (FAILED - RETRYING means not yet)
  ansible.builtin.command: "{{ raftpi_status_command }}"
  register: raftpi_initial_status
  changed_when: false
  failed_when: false
  until: >-
    ansible_check_mode or raftpi_initial_status is unreachable or raftpi_initial_status.stdout | raftpi_has_leader
    or inventory_hostname == raftpi_leaving_host | default('')
  delay: 1
  retries: 10
  ignore_unreachable: true
  check_mode: false

- name: Determine the members
  ansible.builtin.set_fact:
    raftpi_cluster: "{{ raftpi_members | raftpi_cluster(hostvars, raftpi_only_board) }}"

- name: Check that the cluster has a leader
  ansible.builtin.assert:
    that: raftpi_cluster.command_host != ""
    fail_msg: >-
      No board that can be reached follows a leader. A quorum of the members must run: see raftpi status. If boards
      are lost for good, run `make boards-recover`
    quiet: true
  when: not ansible_check_mode
  run_once: true

- name: Leave out the boards that cannot be reached
  ansible.builtin.meta: end_host
  when: raftpi_initial_status is unreachable
