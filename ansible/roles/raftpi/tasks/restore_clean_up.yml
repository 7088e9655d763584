---
- name: Delete the copy of the backup
  ansible.builtin.file:
    path: /opt/raftpi/restore
    state: absent

# The other lines of `raftpi restore` name steps that the playbook has done.
- name: Print the result
  ansible.builtin.debug:
    msg: >-
      {{ ['The cluster has the keys of ' ~ raftpi_backup_file | basename]
      + raftpi_restore_result.stdout_lines | default([]) | select('search', '--end-pause') | list }}
  when: inventory_hostname == raftpi_restore_host and not ansible_check_mode
