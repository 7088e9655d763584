---
- name: Switch to the new release and settings
  block:
    # From now on, the others get the new address and key of this board.
    - name: Determine the new address and key
      ansible.builtin.set_fact:
        raftpi_awaits_restart: false

    - name: Switch to the new release and settings
      ansible.builtin.import_tasks: restart/switch_release.yml

    - name: Publish the new address and key of this board
      ansible.builtin.include_tasks:
        file: access/publish_members.yml
        apply:
          delegate_to: "{{ raftpi_target_host }}"
      loop: "{{ ansible_play_hosts }}"
      loop_control:
        loop_var: raftpi_target_host
      when: raftpi_has_new_identity and not ansible_check_mode

    - name: Wait until the board has caught up (FAILED - RETRYING means not yet)
      raftpi_shell: { cmd: "{{ raftpi_status_command }}" }
      register: raftpi_status
      changed_when: false
      failed_when: false
      check_mode: false
      until: ansible_check_mode or raftpi_status.stdout | raftpi_works_again(raftpi_status_before.stdout, raftpi_own_member.id)
      delay: 2
      retries: "{{ raftpi_ready_timeout_s | int // 2 }}"

    - name: Check that the board has caught up
      ansible.builtin.assert:
        that: raftpi_status.stdout | raftpi_works_again(raftpi_status_before.stdout, raftpi_own_member.id)
        fail_msg: "it {{ (raftpi_status.stdout | raftpi_health(raftpi_own_member.id)).state }} after {{ raftpi_ready_timeout_s }} s"
        quiet: true
      when: not ansible_check_mode

    - name: Forget the old release and settings
      ansible.builtin.script:
        cmd: previous.py forget
        executable: /usr/bin/python3 -I
      changed_when: false

    - name: Save which release and settings are in use
      ansible.builtin.import_tasks: restart/save_applied_state.yml
  rescue:
    - name: Get the reason from the journal
      ansible.builtin.command: journalctl --unit raftpi --unit raftpi-led --unit raftpi-web --lines 12 --output cat --no-pager
      register: raftpi_journal
      changed_when: false

    - name: Put the old release and settings back
      ansible.builtin.script:
        cmd: previous.py restore
        executable: /usr/bin/python3 -I
      changed_when: true

    - name: Use the old keys again
      ansible.builtin.command: "{{ raftpi_new_command }} keys switch --back {{ item }}"
      loop: "{{ raftpi_key_files }}"
      changed_when: true
      when: raftpi_has_next_keys

    - name: Start the board with them
      ansible.builtin.systemd_service:
        name: "{{ item }}"
        state: restarted
        daemon_reload: true
        no_block: true
      loop: >-
        {{ (['raftpi'] if 'daemon' in raftpi_changes else []) + (['raftpi-led'] if 'lamp' in raftpi_changes else [])
        + (['raftpi-web'] if 'web' in raftpi_changes else []) + (['raftpi-strip'] if raftpi_restarts_strip else []) }}

    - name: Determine the old address and key
      ansible.builtin.set_fact:
        raftpi_awaits_restart: true

    - name: Publish the old address and key of this board again
      ansible.builtin.include_tasks:
        file: access/publish_members.yml
        apply:
          delegate_to: "{{ raftpi_target_host }}"
      loop: "{{ ansible_play_hosts }}"
      loop_control:
        loop_var: raftpi_target_host
      when: raftpi_has_new_identity

    - name: Wait until the board works again
      ansible.builtin.import_tasks: restart/wait_for_leader.yml

    - name: Stop the run
      ansible.builtin.fail:
        msg:
          - >-
            {{ inventory_hostname }} does not work with release {{ raftpi_release }} and the settings of the inventory:
            {{ raftpi_failure_reason }}
          - "End of its journal:"
          - "{{ raftpi_journal.stdout_lines }}"
          - >-
            It has its old release and settings again, and now: {{ (raftpi_status.stdout | raftpi_health(raftpi_own_member.id)).state }}.
            The boards after it were not changed.
          - >-
            To go on, repair the cause and run the playbook again.
            {{ 'To go back on all boards, run it with the old release: make boards raftpi_wheel=FILE' if raftpi_survey.current != raftpi_release else '' }}
      vars:
        raftpi_failure_reason: "{{ ansible_failed_result.msg | default('see the journal') }}"
