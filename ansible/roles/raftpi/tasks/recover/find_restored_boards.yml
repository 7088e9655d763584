---
# An unfinished restore of the same backup continues, so that newer writes stay. That needs the
# cluster which it has made, and the cards may have changed since.
- name: Read the marks of an unfinished restore
  ansible.builtin.set_fact:
    raftpi_backup_checksum: "{{ raftpi_backup_file | raftpi_backup_checksum }}"
    raftpi_marks: "{{ ansible_play_hosts | raftpi_marks(hostvars) }}"
    raftpi_restored_hosts: []
    # Here raftpi_board names the board that begins, and all others must get their vote.
    raftpi_only_board: ""
  run_once: true

- name: Find the cluster that has the keys of this backup
  when: raftpi_marks | raftpi_noted_clusters(raftpi_backup_checksum) != []
  any_errors_fatal: true
  block:
    - name: Read which cluster each board has
      ansible.builtin.command: /usr/local/bin/raftpi recover --config /etc/raftpi/raftpi.toml --json
      register: _raftpi_stored_data
      changed_when: false
      failed_when: false
      check_mode: false

    - name: Check that each board has answered
      ansible.builtin.assert:
        that: raftpi_unread_data_error == ""
        fail_msg: "Nothing was changed: {{ raftpi_unread_data_error }}"
        quiet: true
      vars:
        raftpi_unread_data_error: "{{ raftpi_members | raftpi_unread_data_error(hostvars, '_raftpi_stored_data', raftpi_lost | raftpi_list) }}"
      run_once: true

    - name: Check that the cluster of this backup was not recovered without a note
      ansible.builtin.assert:
        that: raftpi_recovered_since_error == ""
        fail_msg: "{{ raftpi_recovered_since_error }}"
        quiet: true
      vars:
        raftpi_recovered_since_error: "{{ raftpi_marks | raftpi_recovered_since_error(raftpi_backup_checksum, hostvars) }}"
      run_once: true

    - name: Determine which boards have the keys of this backup
      ansible.builtin.set_fact:
        raftpi_restored_hosts: "{{ raftpi_marks | raftpi_restored_hosts(raftpi_backup_checksum, hostvars) }}"

    # Its data cannot be read, but may be the only copy of the newer writes.
    - name: Look for the new cluster of an interrupted recovery
      ansible.builtin.stat:
        path: "{{ raftpi_data_directory }}/identity.new-cluster"
      register: _raftpi_prepared

    - name: Check that no interrupted recovery is replaced
      ansible.builtin.assert:
        that: raftpi_restored_hosts != [] or not _raftpi_prepared.stat.exists
        fail_msg: >-
          The keys were already taken from this backup, and {{ inventory_hostname }} has an unfinished new cluster, which may
          hold newer writes. Nothing was changed. Run `sudo raftpi recover --new-cluster` there, and then
          `make boards-recover` and `make boards`
        quiet: true

    - name: Check that these boards are a quorum
      ansible.builtin.assert:
        that: raftpi_lost_quorum_error == ""
        fail_msg: "{{ raftpi_lost_quorum_error }}"
        quiet: true
      vars:
        raftpi_lost_quorum_error: "{{ raftpi_restored_hosts | raftpi_lost_quorum_error(ansible_play_hosts, hostvars) }}"
      run_once: true

    - name: Print that the restore continues
      ansible.builtin.debug:
        msg:
          - "The keys were already taken from {{ raftpi_backup_file | basename }}, so this continues that restore, and keeps newer writes"
          - To replace all keys again, or with other variables, repeat the command after it has finished
      when: raftpi_restored_hosts != []
      run_once: true
