---
# The module `file` would follow links, and fail at a segment that the daemon has just deleted.
- name: Give the data to its user
  ansible.builtin.command: >-
    find /var/lib/raftpi -ignore_readdir_race -name lost+found -prune -o ! -user raftpi -execdir chown --no-dereference raftpi: {} +
  changed_when: true
