---
# End the play on each board that raftpi_board does not name. This needs no connection to them.
- name: Keep only the named board
  when: raftpi_board not in ['', 'all']
  block:
    - name: Check the variable raftpi_board
      ansible.builtin.assert:
        that: raftpi_boards_in_run | raftpi_find_board(raftpi_board) != {}
        fail_msg: >-
          There is no board {{ raftpi_board }} in this run, only {{ raftpi_boards_in_run | map(attribute='name') | join(', ') }}.
          Check the inventory, and --limit if you gave it
        quiet: true
      vars:
        raftpi_boards_in_run: "{{ raftpi_members | selectattr('host', 'in', ansible_play_hosts) }}"
      run_once: true

    - name: Leave the other boards as they are
      ansible.builtin.meta: end_host
      when: inventory_hostname != (raftpi_members | raftpi_find_board(raftpi_board)).host
