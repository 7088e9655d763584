---
# Change one board (the play has serial: 1). If it does not work afterwards, it gets everything back
# that it had, and the run ends.
- name: Change the board
  vars:
    raftpi_needs_others: "{{ raftpi_changes | intersect(['daemon', 'address']) != [] and not raftpi_restart_anyway | bool }}"
    raftpi_restart_error: >-
      {{ raftpi_status_before.stdout | raftpi_restart_error(raftpi_own_member.id, raftpi_daemon_state.stdout == 'active')
      if raftpi_needs_others else '' }}
  block:
    - name: Find out whether the daemon runs
      raftpi_shell: { cmd: systemctl show --property ActiveState --value raftpi }
      register: raftpi_daemon_state
      changed_when: false
      check_mode: false
      when: raftpi_needs_others

    - name: Wait until the others can do without this board (FAILED - RETRYING means not yet)
      raftpi_shell: { cmd: "{{ raftpi_status_command }}" }
      register: raftpi_status_before
      changed_when: false
      failed_when: false
      check_mode: false
      until: ansible_check_mode or raftpi_restart_error == ''
      delay: 2
      retries: 10

    - name: Check that the others can do without this board
      ansible.builtin.assert:
        that: raftpi_restart_error == ''
        fail_msg: >-
          {{ inventory_hostname }} was not changed: {{ raftpi_restart_error }}. Repair this, then run the playbook again.
          Until then the cluster works with what each board has now. To change the board although writes may stop, add
          -e raftpi_restart_anyway=true
        quiet: true
      when: not ansible_check_mode

    - name: Keep the present release and settings
      ansible.builtin.script:
        cmd: previous.py keep
        executable: /usr/bin/python3 -I
      changed_when: false

    - name: Switch to the new release and settings
      ansible.builtin.include_tasks: restart/switch_with_rollback.yml
