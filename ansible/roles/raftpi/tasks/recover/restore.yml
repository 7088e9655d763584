---
# Make a new cluster with one board from a backup, unless raftpi_restored_hosts already have it.

# Such a board may still run the old cluster.
- name: Check that no board has failed
  ansible.builtin.assert:
    that: raftpi_failed_hosts == []
    fail_msg: The backup was not restored, because the run has failed on {{ raftpi_failed_hosts | join(', ') }}
    quiet: true
  vars:
    raftpi_failed_hosts: "{{ raftpi_reached_hosts | reject('in', ansible_play_hosts) | list }}"
  when: not ansible_check_mode
  run_once: true

- name: Complete the new boards, but start nothing
  when: raftpi_is_new | default(false) and not ansible_check_mode
  any_errors_fatal: true
  block:
    - name: Select the release and settings
      ansible.builtin.include_tasks: restart/select_release.yml

    # Otherwise site.yml would restart the board for them.
    - name: Save which release and settings are in use
      ansible.builtin.include_tasks: restart/save_applied_state.yml

- name: Determine which board begins
  ansible.builtin.set_fact:
    raftpi_restore_host: >-
      {{ (raftpi_members | selectattr('host', 'in', ansible_play_hosts) | raftpi_find_board(raftpi_board)).host | default(ansible_play_hosts[0]) }}

- name: Copy the backup to this board
  when: inventory_hostname == raftpi_restore_host and raftpi_restored_hosts == []
  block:
    - name: Create a directory for the backup
      ansible.builtin.file:
        path: /opt/raftpi/restore
        state: directory
        owner: root
        group: root
        mode: "0700"

    - name: Copy the backup
      ansible.builtin.copy:
        src: "{{ raftpi_backup_file | realpath }}"
        dest: /opt/raftpi/restore/{{ raftpi_backup_file | basename }}
        owner: root
        group: root
        mode: "0600"

- name: Restore the backup
  when: not ansible_check_mode and raftpi_restored_hosts == []
  # A board that could not be stopped must not just leave the play.
  any_errors_fatal: true
  vars:
    raftpi_unread_data_error: >-
      {{ raftpi_members | raftpi_unread_data_error(hostvars, '_raftpi_stored_data', raftpi_lost | raftpi_list)
      or raftpi_members | raftpi_unread_stops_error(hostvars, raftpi_lost | raftpi_list) }}
    raftpi_old_stops: "{{ raftpi_members | raftpi_exported_stops(hostvars) }}"
    raftpi_keeps_stops: "{{ '--stops-from' in _raftpi_restore_help.stdout }}"
    raftpi_is_restored: "{{ raftpi_unread_data_error == '' and hostvars[raftpi_restore_host].raftpi_restore_result.rc | default(1) == 0 }}"
  block:
    - name: Determine which boards are named as off
      ansible.builtin.import_tasks: recover/find_lost_options.yml
      when: inventory_hostname == raftpi_restore_host

    # Boards that the restore installs have their mark already.
    - name: Note that a restore has begun
      raftpi_shell: { cmd: "{{ raftpi_mark_command }} begin only-keys" }
      when: not raftpi_installs_boards

    # After a power cut, the others would be a majority of the old cluster, beside the new one.
    - name: Stop all boards, and let only the first one start at a boot
      ansible.builtin.systemd_service:
        name: raftpi
        state: stopped
        enabled: "{{ inventory_hostname == raftpi_restore_host and not raftpi_is_new | default(false) }}"
        daemon_reload: true

    - name: Write all changes to the SD card
      ansible.builtin.import_tasks: install/sync.yml

    - name: Read which revisions and locks each board knows
      ansible.builtin.command: /usr/local/bin/raftpi recover --config /etc/raftpi/raftpi.toml --json
      register: _raftpi_stored_data
      changed_when: false
      failed_when: false

    - name: Read which stops and runs of jobs each board knows
      ansible.builtin.command:
        argv: [/usr/local/bin/raftpi, export, one-board/, --directory, "{{ raftpi_data_directory }}", --before-failed-entry]
      register: _raftpi_stored_stops
      changed_when: false
      failed_when: false

    # The boards keep their release until the restore is done, and 0.11.0 has no such option.
    - name: Ask whether the first board can keep them
      ansible.builtin.command: /usr/local/bin/raftpi restore --help
      register: _raftpi_restore_help
      changed_when: false
      failed_when: false
      when: inventory_hostname == raftpi_restore_host

    - name: Make a new cluster from the backup
      ansible.builtin.command:
        argv: >-
          {{ ['/usr/local/bin/raftpi', 'restore', '--config=/etc/raftpi/raftpi.toml', '/opt/raftpi/restore/' ~ raftpi_backup_file | basename]
          + ['--json'] + (['--stops-from=-'] if raftpi_keeps_stops and raftpi_old_stops else [])
          + raftpi_new_cluster_options + ansible_play_hosts | raftpi_old_cluster_options(hostvars, '_raftpi_stored_data')
          + raftpi_lost_options + raftpi_lost | raftpi_list | raftpi_lost_options }}
        stdin: "{{ raftpi_old_stops if raftpi_keeps_stops else '' }}"
      register: raftpi_restore_result
      changed_when: true
      failed_when: false
      when: inventory_hostname == raftpi_restore_host and raftpi_unread_data_error == ""

    - name: Start the boards with their old data if this has failed
      when: not raftpi_is_restored and not raftpi_is_new | default(false)
      block:
        # It may have the new cluster of an interrupted run. Then the others end when they meet it.
        - name: Start the first board
          ansible.builtin.systemd_service:
            name: raftpi
            state: started
          when: inventory_hostname == raftpi_restore_host
          ignore_errors: true # noqa: ignore-errors

        - name: Start all boards
          ansible.builtin.systemd_service:
            name: raftpi
            state: started
            enabled: true
          ignore_errors: true # noqa: ignore-errors

        - name: Write all changes to the SD card
          ansible.builtin.import_tasks: install/sync.yml

        # The mark of an earlier run stays, because that run may have made a cluster.
        - name: Delete the mark of this restore
          ansible.builtin.import_tasks: recover/end_restore.yml
          when: not raftpi_installs_boards and raftpi_marks == {}

    - name: Check that the new cluster exists
      ansible.builtin.assert:
        that: raftpi_is_restored
        fail_msg: >-
          The backup was not restored, and the boards that have old data were started with it again:
          {{ raftpi_unread_data_error or hostvars[raftpi_restore_host].raftpi_restore_result.stderr }}
        quiet: true
      run_once: true

    # Before the start, so that a repeated run replaces no write of the new cluster.
    - name: Note which backup the keys are from
      raftpi_shell:
        cmd: "{{ raftpi_mark_command }} note {{ (raftpi_backup_checksum ~ ' ' ~ raftpi_made.cluster_id) | quote }}"
      vars:
        raftpi_made: "{{ hostvars[raftpi_restore_host].raftpi_restore_result.stdout | from_json }}"

    - name: Print what was restored
      ansible.builtin.debug:
        msg: >-
          {{ raftpi_restore_result.stderr_lines + raftpi_restore_result.stdout | from_json | raftpi_restored_lines
          + raftpi_members | rejectattr('host', '==', raftpi_restore_host) | list | raftpi_damaged_stops_lines(hostvars)
          + ([] if raftpi_keeps_stops else raftpi_old_stops | raftpi_ended_stops_lines) }}
      when: inventory_hostname == raftpi_restore_host

- name: Start the boards that have the new cluster, also at each boot
  ansible.builtin.systemd_service:
    name: raftpi
    state: started
    enabled: true
    no_block: true
  when: not ansible_check_mode and inventory_hostname in (raftpi_restored_hosts or [raftpi_restore_host])
  any_errors_fatal: true
