---
# End the play on each board that raftpi_board does not name. This needs no connection to them.
- name: Keep only the named board
  when: raftpi_board not in ['', 'all']
  vars:
    # raftpi_members fails for a mistake anywhere in the inventory, so a host does without it.
    raftpi_named_host: >-
      {{ raftpi_board if raftpi_board in groups['raftpi']
      else (raftpi_members | raftpi_find_board(raftpi_board)).host | default('') }}
  block:
    - name: Check the variable raftpi_board
      ansible.builtin.assert:
        that: raftpi_named_host in ansible_play_hosts
        fail_msg: >-
          There is no board {{ raftpi_board }} in this run, only {{ ansible_play_hosts | join(', ') }}.
          Check the inventory, and --limit if you gave it
        quiet: true
      run_once: true

    - name: Leave the other boards as they are
      ansible.builtin.meta: end_host
      when: inventory_hostname != raftpi_named_host
