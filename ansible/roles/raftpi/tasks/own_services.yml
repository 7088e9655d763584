---
# Each task ends on all boards before the next begins. So no unit is installed before it has its guard
# everywhere, and no holder starts while an old copy runs.
- name: Set up your own services
  vars:
    raftpi_apply_entries: >-
      /usr/local/bin/raftpi one-board apply /run/raftpi-one-board.toml {{ '--drop' if raftpi_drop_entries | bool or ansible_check_mode else '' }}
    raftpi_entries_differ: "{{ raftpi_entry_changes.stdout | default('') != '' }}"
    raftpi_missing_boards: >-
      {{ (raftpi_members | rejectattr('host', 'in', ansible_play_hosts) | list + raftpi_unlisted_members) | map(attribute='name') | list }}
  block:
    - name: Install the guards
      when: raftpi_has_entries and not (ansible_check_mode and raftpi_survey.current != raftpi_release)
      any_errors_fatal: true
      block:
        - name: Copy the entries to the memory of the board
          ansible.builtin.copy:
            content: "# Written by Ansible\n{{ raftpi_one_board | raftpi_as_toml }}"
            dest: /run/raftpi-one-board.toml
            mode: "0600"
          changed_when: false
          check_mode: false
          diff: false

        - name: Check the entries, and compare them with the board
          ansible.builtin.command: "{{ raftpi_apply_entries }} --dry-run"
          register: raftpi_entry_changes
          changed_when: raftpi_entries_differ
          check_mode: false

        - name: Check that all boards get the change
          ansible.builtin.assert:
            that: raftpi_missing_boards == []
            fail_msg: >-
              raftpi_one_board was not applied, because a unit could then run twice. This run lacks {{ raftpi_missing_boards | join(', ') }}.
              Run it again with all boards, or remove a dead one (make boards-remove raftpi_board=NAME) and delete it in the inventory
            quiet: true
          when: raftpi_entry_changes.stdout_lines | reject('match', 'update |restart |stop ') is any and not ansible_check_mode

        - name: Print what is to do for the entries
          ansible.builtin.debug:
            msg: "{{ raftpi_entry_changes.stdout_lines | map('regex_replace', '^', inventory_hostname ~ ': ') }}"
          when: raftpi_entries_differ

        - name: Install the guards, and stop what must not run
          ansible.builtin.command: "{{ raftpi_apply_entries }} --until guards"
          changed_when: true
          when: raftpi_entries_differ

    - name: Run your own tasks
      when: raftpi_own_tasks is truthy
      environment: { RES_OPTIONS: "" }
      block:
        - name: Gather facts for your own tasks
          ansible.builtin.setup:

        - name: Run your own tasks
          ansible.builtin.include_tasks: "{{ raftpi_own_tasks_path }}"

      # A mistake in them must not leave the other services stopped.
      rescue:
        - name: Note that your own tasks have failed
          ansible.builtin.set_fact:
            raftpi_failed_own_task: "{{ ansible_failed_task.name | default(raftpi_own_tasks, true) }}"

    - name: Start the standbys
      ansible.builtin.command: "{{ raftpi_apply_entries }} --until standbys"
      changed_when: true
      when: raftpi_entries_differ

    - name: Restart the holders that have an older release
      ansible.builtin.command: "{{ raftpi_apply_entries }}"
      changed_when: true
      when: "'restart ' in raftpi_entry_changes.stdout | default('')"

    - name: Let the regular check see the services
      ansible.builtin.import_tasks: run_regular_check.yml
      when: raftpi_has_entries

    - name: Fail if your own tasks have failed
      ansible.builtin.fail:
        msg: "{{ raftpi_own_tasks_path }} has failed at: {{ raftpi_failed_own_task }}"
      when: raftpi_failed_own_task is defined
