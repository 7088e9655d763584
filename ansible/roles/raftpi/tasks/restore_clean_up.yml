---
- name: Delete the copy of the backup
  ansible.builtin.file:
    path: /opt/raftpi/restore
    state: absent
