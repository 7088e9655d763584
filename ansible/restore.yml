---
# Replaces all keys of the cluster by those of a backup (`raftpi backup`) on this computer. Locks are
# not restored. To restore single keys while the cluster works, use `raftpi restore FILE --prefix`.
# It installs boards with a new SD card first, and starts nothing on them before the keys are there.
# After an interruption, run it again. If it had taken the keys of this backup, it keeps newer writes.
#   ansible-playbook restore.yml -e raftpi_backup_file=FILE -e raftpi_replace_all_keys=true
- name: Restore a backup
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" } # see site.yml
  become: true
  tasks:
    - name: Check the backup and the boards
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: recover/check_restore

    - name: Look for an unfinished restore of this backup
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: recover/find_restored_boards

    - name: Install what is missing
      ansible.builtin.include_role:
        name: raftpi
      vars:
        raftpi_awaits_backup: true
      when: raftpi_installs_boards

    - name: Make a new cluster from the backup
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: recover/restore

    - name: Let the other boards join it
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: members/add_voters
      vars:
        raftpi_verb: add

    - name: Delete the copy of the backup, and print the result
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: recover/restore_clean_up

- name: Start the gateways, the LEDs and your own services
  ansible.builtin.import_playbook: site.yml
  vars:
    # A voter of the restored cluster may have got a new card since. Only site.yml starts that board.
    raftpi_verb: "{{ 'replace' if raftpi_restored_hosts | default([]) else '' }}"
  when: raftpi_installs_boards and not ansible_check_mode
