---
# From now on, these boards start no empty cluster.
- name: Note that a restore has begun
  raftpi_shell: { cmd: "{{ raftpi_mark_command }} begin" }
