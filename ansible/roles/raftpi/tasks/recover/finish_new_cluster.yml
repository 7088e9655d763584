---
# A directory cannot be read while a new cluster takes the place of the old one (docs/FORMAT.md).
- name: Finish the new cluster of an interrupted run
  ansible.builtin.command:
    cmd: /usr/local/bin/raftpi recover --config /etc/raftpi/raftpi.toml --new-cluster
    removes: "{{ raftpi_data_directory }}/identity.new-cluster"

- name: Read again what the data directory holds
  ansible.builtin.command: /usr/local/bin/raftpi recover --config /etc/raftpi/raftpi.toml --json
  register: _raftpi_probe
  changed_when: false
  failed_when: false
  check_mode: false
