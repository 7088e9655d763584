---
- name: Delete the copy of the backup
  ansible.builtin.file:
    path: /opt/raftpi/restore
    state: absent

- name: Write all changes to the SD card
  ansible.builtin.import_tasks: install/sync.yml

- name: Print the result
  ansible.builtin.debug:
    msg: The cluster has the keys of {{ raftpi_backup_file | basename }}
  when: inventory_hostname == raftpi_restore_host and not ansible_check_mode
