---
- name: Note that the restore is finished
  raftpi_shell: { cmd: "{{ raftpi_mark_command }} end" }
