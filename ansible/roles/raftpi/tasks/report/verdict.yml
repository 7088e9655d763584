---
# The verdict never changes the exit code. All boards are asked, because any of them may fail to answer.
- name: Get the health of the cluster
  ansible.builtin.command: "{{ raftpi_verdict_command }}"
  register: raftpi_verdict
  check_mode: false
  changed_when: false
  failed_when: false
  ignore_unreachable: true

- name: Print the health of the cluster
  ansible.builtin.debug:
    msg: "{{ ansible_play_hosts | raftpi_verdict_lines(hostvars) }}"
  run_once: true

- name: Print what is left to do
  ansible.builtin.debug:
    msg: "{{ ['Left to do:'] + raftpi_left_lines }}"
  vars:
    raftpi_left_lines: >-
      {{ raftpi_unsafe_lines | default([])
      + ([] if ansible_check_mode else raftpi_surveys | list | raftpi_left_to_do(hostvars)) }}
  when: raftpi_left_lines != []
  run_once: true
  # `make boards` skips this tag, because it prints the lines itself, with its own.
  tags: raftpi_left_to_do
