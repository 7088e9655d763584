---
# Without the mark, a repeated restore replaces all keys. So no step that can fail may follow this.
- name: Note that the restore is finished
  raftpi_shell: { cmd: "{{ raftpi_mark_command }} end" }
  throttle: 1 # see install/sync.yml
