---
# Each task ends on all boards before the next begins. So no unit is installed before it has its guard
# everywhere, and no holder starts while an old copy runs.
- name: Set up your own services
  vars:
    raftpi_one_board_command: /usr/local/bin/raftpi one-board
    raftpi_entries_copy: /run/raftpi-one-board.toml
    # One board cannot know what the others have, so the refusals are below.
    raftpi_apply_entries: >-
      {{ raftpi_one_board_command }} apply {{ raftpi_entries_copy }} {{ '--drop' if raftpi_drop_entries | bool or ansible_check_mode else '' }}
      --allow-unsafe --json
    raftpi_entry_changes: "{{ raftpi_entry_preview | raftpi_entry_changes }}"
    raftpi_entries_differ: "{{ raftpi_entry_changes != [] }}"
    raftpi_write_entries: umask 077; cat > {{ raftpi_entries_copy }}
    # By the last dry run. Then the other calls of `apply` would change nothing.
    raftpi_is_up_to_date: >-
      {{ ansible_play_hosts | raftpi_are_up_to_date(hostvars, 'raftpi_entry_review' if raftpi_own_tasks else 'raftpi_entry_preview') }}
    raftpi_missing_boards: >-
      {{ (raftpi_members | rejectattr('host', 'in', ansible_play_hosts) | list + raftpi_unlisted_members) | map(attribute='name') | list }}
  block:
    - name: Install the guards
      when: raftpi_has_entries and not (ansible_check_mode and raftpi_survey.current != raftpi_release)
      any_errors_fatal: true
      block:
        - name: Copy the services and jobs to the memory of the board
          raftpi_shell:
            cmd: "{{ raftpi_write_entries }}"
            stdin: "# Written by Ansible\n{{ raftpi_one_board | raftpi_as_toml }}"
          changed_when: false
          check_mode: false

        - name: Check the services and jobs, and compare them with the board
          raftpi_shell: { cmd: "{{ raftpi_apply_entries }} --dry-run" }
          register: raftpi_entry_preview
          changed_when: raftpi_entries_differ
          check_mode: false

        - name: Check that the new services and jobs are safe
          ansible.builtin.assert:
            that: raftpi_early_refusal.names == []
            fail_msg: "{{ ['raftpi_one_board was not applied.'] + raftpi_early_refusal.lines }}"
            quiet: true
          vars:
            raftpi_early_refusal: "{{ ansible_play_hosts | raftpi_entry_refusal(hostvars, 'raftpi_entry_preview', is_final=not raftpi_own_tasks) }}"
          when: not raftpi_is_restoring
          run_once: true

        - name: Check that all boards get the change
          ansible.builtin.assert:
            that: raftpi_missing_boards == []
            fail_msg: >-
              raftpi_one_board was not applied, because a unit could then run twice. This run lacks {{ raftpi_missing_boards | join(', ') }}.
              Run it again with all boards, or remove a dead one (make boards-remove raftpi_board=NAME) and delete it in the inventory
            quiet: true
          when: raftpi_entry_changes | raftpi_needs_all_boards and not ansible_check_mode

        - name: Print what is to do for the services and jobs
          ansible.builtin.debug:
            msg: "{{ raftpi_entry_change_lines }}"
          vars:
            raftpi_entry_change_lines: "{{ ansible_play_hosts | raftpi_entry_change_lines(hostvars) }}"
          when: raftpi_entry_change_lines != []
          run_once: true

        - name: Install the guards, and stop what must not run
          raftpi_shell: { cmd: "{{ raftpi_apply_entries }} --until guards" }
          register: raftpi_guard_result
          changed_when: true
          when: raftpi_entries_differ

    - name: Run your own tasks
      when: raftpi_own_tasks is truthy
      environment: { RES_OPTIONS: "", PYTHONSAFEPATH: "" }
      block:
        - name: Gather facts for your own tasks
          ansible.builtin.setup:
          environment: { PYTHONSAFEPATH: "1" }

        - name: Run your own tasks
          ansible.builtin.include_tasks: "{{ raftpi_own_tasks_path }}"

      # A mistake in them must not leave the other services stopped.
      rescue:
        - name: Note that your own tasks have failed
          ansible.builtin.set_fact:
            raftpi_failed_own_task: "{{ ansible_failed_task.name | default(raftpi_own_tasks, true) }}"

    - name: Write all changes to the SD card
      ansible.builtin.import_tasks: install/sync.yml
      when: raftpi_own_tasks is truthy

    # Your own tasks may have edited a unit, which the comparison above could not see.
    - name: Compare the services and jobs with the board again
      raftpi_shell: { cmd: "{{ raftpi_apply_entries }} --dry-run" }
      register: raftpi_entry_review
      changed_when: false
      when: raftpi_own_tasks is truthy and ansible_play_hosts | raftpi_are_up_to_date(hostvars, 'raftpi_entry_preview')

    # Only now do the boards have the units of new entries. No board may start an entry that is unsafe
    # on another board, and the other entries must start. A restore has skipped the first check for that reason.
    - name: Refuse unsafe programs
      when:
        - raftpi_one_board is truthy and not ansible_check_mode and not raftpi_is_up_to_date
        - raftpi_own_tasks is truthy or raftpi_is_restoring
      block:
        - name: Examine the units of the services
          raftpi_shell: { cmd: "{{ raftpi_apply_entries }} --until guards" }
          register: raftpi_examination
          changed_when: raftpi_examination | raftpi_entry_changes != []

        - name: Note which new services and jobs are unsafe
          ansible.builtin.set_fact:
            raftpi_refusal: "{{ ansible_play_hosts | raftpi_entry_refusal(hostvars, 'raftpi_examination', is_final=true) }}"

        - name: Leave out the unsafe services and jobs
          raftpi_shell:
            cmd: "{{ raftpi_write_entries }}"
            stdin: "# Written by Ansible\n{{ raftpi_one_board | raftpi_without_entries(raftpi_refusal.names) | raftpi_as_toml }}"
          when: raftpi_refusal.names != []

        - name: Drop the unsafe services and jobs
          raftpi_shell: { cmd: "{{ raftpi_apply_entries }} --until guards --drop" }
          changed_when: true
          when: raftpi_refusal.names != []

    - name: Start and restart the services
      when: raftpi_has_entries and not raftpi_is_up_to_date and not ansible_check_mode
      block:
        - name: Start the standbys
          raftpi_shell: { cmd: "{{ raftpi_apply_entries }} --until standbys" }
          register: raftpi_standby_result
          changed_when: raftpi_standby_result | raftpi_entry_changes != []

        - name: Restart outdated holders and edited services
          raftpi_shell: { cmd: "{{ raftpi_apply_entries }}" }
          register: raftpi_entry_result
          changed_when: raftpi_entry_result | raftpi_entry_changes != []

    - name: Print the next times of new jobs
      ansible.builtin.debug:
        msg: "{{ raftpi_entry_notes }}"
      vars:
        raftpi_entry_notes: "{{ ansible_play_hosts | raftpi_entry_notes(hostvars) }}"
      when: raftpi_entry_notes != []
      run_once: true

    - name: Warn of what does not work well with the services and jobs
      ansible.builtin.debug:
        msg: "{{ raftpi_entry_warnings }}"
      vars:
        raftpi_entry_warnings: "{{ ansible_play_hosts | raftpi_entry_warnings(hostvars) }}"
      when: raftpi_entry_warnings != []
      run_once: true

    # report/verdict.yml or `make boards` prints these last.
    - name: Note the unsafe services and jobs that the boards had already
      ansible.builtin.set_fact:
        raftpi_unsafe_lines: >-
          {{ ansible_play_hosts | raftpi_unsafe_entries(hostvars) + raftpi_one_board | raftpi_files_question(raftpi_members | length) }}
      run_once: true

    - name: End the pauses, and wait until each service works or has failed
      raftpi_shell: { cmd: "{{ raftpi_one_board_command }} verify" }
      changed_when: false
      when: raftpi_one_board is truthy and ansible_forks >= ansible_play_hosts | length

    # A board may wait for another one to try a service, so all must begin at once.
    - name: Try the services with fewer forks than boards
      when: raftpi_one_board is truthy and not ansible_check_mode and ansible_forks < ansible_play_hosts | length
      vars:
        ansible_async_dir: /run/raftpi-verify
        # The command ends by itself. This is more than it takes with the longest start_s.
        raftpi_verify_limit_s: 3900
      block:
        - name: End the pauses of the services
          ansible.builtin.command: "{{ raftpi_one_board_command }} verify"
          async: "{{ raftpi_verify_limit_s }}"
          poll: 0
          register: raftpi_verify_job
          changed_when: false

        - name: Wait until each service works or has failed
          ansible.builtin.async_status:
            jid: "{{ raftpi_verify_job.ansible_job_id }}"
          register: raftpi_verify_result
          until: raftpi_verify_result is finished
          retries: "{{ raftpi_verify_limit_s // 2 }}"
          delay: 2
          changed_when: false

    - name: Let the periodic health check see the services
      ansible.builtin.import_tasks: report/run_regular_check.yml
      when: raftpi_has_entries

    - name: Fail if your own tasks have failed
      ansible.builtin.fail:
        msg: "{{ raftpi_own_tasks_path }} has failed at: {{ raftpi_failed_own_task }}"
      when: raftpi_failed_own_task is defined

    - name: Fail if a new service or job is unsafe
      ansible.builtin.assert:
        that: raftpi_refusal.names == []
        fail_msg: "{{ ['Not installed, and disabled on all boards: ' ~ raftpi_refusal.names | join(', ')] + raftpi_refusal.lines }}"
        quiet: true
      when: raftpi_refusal is defined
      run_once: true
