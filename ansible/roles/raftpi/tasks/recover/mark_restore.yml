---
# By this directory, a later run knows that these boards must not start an empty cluster.
- name: Note that a restore has begun
  ansible.builtin.file:
    path: /opt/raftpi/restoring
    state: directory
    owner: root
    group: root
    mode: "0755"

- name: Write all changes to the SD card
  ansible.builtin.import_tasks: install/sync.yml
