---
# The settings include the destinations of notifications, which are secrets.
- name: Read the copy of the inventory
  ansible.builtin.slurp:
    src: /etc/raftpi/inventory.json
  register: raftpi_record_file
  failed_when: false
  no_log: true
