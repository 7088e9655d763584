---
# Such a board counts as lost, although an earlier run has chosen its data as the best.
- name: Look for the new cluster of an interrupted run
  ansible.builtin.stat:
    path: "{{ raftpi_data_directory }}/identity.new-cluster"
  register: _raftpi_prepared

- name: Warn that its data may be the best
  ansible.builtin.debug:
    msg: >-
      WARNING: {{ inventory_hostname }} has the unfinished new cluster of an interrupted run. If you name it as lost, you lose
      the writes that only it has. To keep them, see "An interrupted recovery" in docs/RECOVERY.md
  when: _raftpi_prepared.stat.exists
