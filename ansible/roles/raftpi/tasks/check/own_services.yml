---
- name: Check that the file with your own tasks exists
  ansible.builtin.assert:
    that: raftpi_own_tasks_path is file
    fail_msg: "raftpi_own_tasks: there is no file {{ raftpi_own_tasks_path }}"
    quiet: true
  any_errors_fatal: true
  when: raftpi_own_tasks is truthy

# A mistake in its syntax ends the whole run, which must not happen while the services are stopped.
- name: Read your own tasks without running them
  ansible.builtin.include_tasks:
    file: "{{ raftpi_own_tasks_path }}"
    apply: { when: false, ignore_errors: true } # loops are evaluated first, and may need earlier tasks
  when: raftpi_own_tasks is truthy

- name: Check that all boards have the same services and jobs
  ansible.builtin.assert:
    that: groups['raftpi'] | map('extract', hostvars) | map(attribute='raftpi_one_board', default={}) | map('raftpi_as_toml') | unique | length == 1
    fail_msg: "raftpi_one_board must be the same for all boards, so put it below `vars`. To limit a service or job, give it `boards: [pi1, pi2]`"
    quiet: true
  any_errors_fatal: true

# The services of a restore ran before, though blank boards cannot tell.
- name: Check that new services say whether they keep files
  ansible.builtin.assert:
    that: raftpi_unanswered_lines == []
    fail_msg: "{{ ['No board was changed. In raftpi_one_board:'] + raftpi_unanswered_lines }}"
    quiet: true
  vars:
    raftpi_unanswered_lines: "{{ raftpi_one_board | raftpi_files_question(groups['raftpi'] | length, raftpi_surveys.values() | list) }}"
  when: not raftpi_is_restoring
  run_once: true
