---
# Then the others have a new leader at once. If this fails, they elect one a moment later.
- name: Transfer the leadership to another board
  ansible.builtin.command: /usr/local/bin/raftpi transfer --config /etc/raftpi/raftpi.toml
  changed_when: true
  failed_when: false
  when: raftpi_status_before.stdout | default('') | raftpi_leads(raftpi_own_member.id)
