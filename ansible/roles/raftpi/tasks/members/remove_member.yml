---
# Take a board out of the cluster: its vote first, then its daemon, then its keys. Each step is
# skipped if an earlier run has done it. The board may be dead, and missing in the inventory.
- name: Check that a board is named
  ansible.builtin.assert:
    that: raftpi_board != ''
    fail_msg: "Say which board: make boards-remove raftpi_board=NAME"
    quiet: true
  run_once: true

- name: Leave out the boards whose SD cards contradict the inventory
  ansible.builtin.import_tasks: members/leave_out_doubtful_boards.yml

- name: Check the releases of the boards
  ansible.builtin.import_tasks: check/versions.yml
  vars: &leaving
    raftpi_leaving_host: "{{ (raftpi_members | raftpi_find_board(raftpi_board)).host | default('') }}"

- name: Determine who is a member
  ansible.builtin.import_tasks: members/find_members.yml
  vars: *leaving

- name: Find the board
  ansible.builtin.set_fact:
    raftpi_selected_board: "{{ raftpi_members | raftpi_find_board(raftpi_leaving_name, raftpi_cluster) }}"

- name: Find a board whose vote an interrupted run has taken away
  when: raftpi_selected_board == {}
  block:
    - name: Read which boards are still trusted
      ansible.builtin.command: cat /etc/raftpi/raftpi.toml
      register: _raftpi_settings
      changed_when: false
      failed_when: false
      check_mode: false

    - name: Find the board among them
      ansible.builtin.set_fact:
        raftpi_selected_board: "{{ ansible_play_hosts | map('extract', hostvars, ['_raftpi_settings', 'stdout']) | raftpi_listed_board(raftpi_leaving_name) }}"

- name: Check that there is such a board
  ansible.builtin.assert:
    that: raftpi_selected_board != {}
    fail_msg: >-
      There is no board {{ raftpi_board }}{{ '' if raftpi_doubtful_hosts else ', neither in the inventory nor' }} in the cluster. Its members are
      {{ raftpi_cluster.members | map(attribute='name') | join(', ') }}
    quiet: true
  run_once: true

- name: Determine whether the board is a member
  ansible.builtin.set_fact:
    raftpi_is_member: "{{ raftpi_selected_board.id in raftpi_cluster.members | map(attribute='id') }}"

- name: Check that the others can continue without it
  ansible.builtin.assert:
    that: raftpi_removal_error == ""
    fail_msg: "{{ raftpi_selected_board.name }} was not removed: {{ raftpi_removal_error }}"
    quiet: true
  vars:
    raftpi_removal_error: "{{ raftpi_cluster | raftpi_removal_error(raftpi_selected_board) }}"
  when: raftpi_is_member
  run_once: true

- name: Print what will be done
  ansible.builtin.debug:
    msg: >-
      {{ raftpi_selected_board.name }} {{ 'is removed from the cluster' if raftpi_is_member else 'is no member of the cluster' }}.
      {{ raftpi_cluster | raftpi_failure_tolerance(raftpi_selected_board) }} of the others may fail then
  changed_when: ansible_check_mode and raftpi_is_member
  run_once: true

- name: Take the vote of the board away
  when: raftpi_is_member and inventory_hostname == raftpi_cluster.command_host
  # Otherwise the other hosts would go on, and stop a board that still has its vote.
  any_errors_fatal: true
  block:
    # If no board is fit to lead yet, the others elect one after the removal.
    - name: Transfer the leadership to another board
      ansible.builtin.command: /usr/local/bin/raftpi transfer --config /etc/raftpi/raftpi.toml
      changed_when: true
      failed_when: false
      when: raftpi_cluster.leader == raftpi_selected_board.name

    - name: Remove the member
      ansible.builtin.command: /usr/local/bin/raftpi member remove --config /etc/raftpi/raftpi.toml {{ raftpi_selected_board.name }}
      changed_when: true

- name: Stop the services of the board
  ansible.builtin.include_tasks: uninstall/disable_services.yml
  when: inventory_hostname == raftpi_selected_board.host
