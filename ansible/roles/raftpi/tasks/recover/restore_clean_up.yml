---
- name: Delete the copy of the backup
  ansible.builtin.file:
    path: /opt/raftpi/restore
    state: absent

- name: Write all changes to the SD card
  ansible.builtin.import_tasks: install/sync.yml

- name: Print the result
  ansible.builtin.debug:
    msg: The cluster has the keys of {{ raftpi_backup_file | basename }}{{ ', and newer writes' if raftpi_restored_hosts else '' }}
  when: inventory_hostname == raftpi_restore_host and not ansible_check_mode

# With new cards, site.yml follows and does this.
- name: Note that the restore is finished
  ansible.builtin.import_tasks: recover/end_restore.yml
  when: not raftpi_installs_boards and raftpi_reached_hosts | difference(ansible_play_hosts) == []
