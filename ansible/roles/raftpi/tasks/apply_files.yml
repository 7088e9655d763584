---
# raftpi_files is a result of the filter raftpi_differing_files.
- name: Correct the files that differ
  raftpi_file:
    dest: "{{ item.dest }}"
    content: "{{ item.content | default(omit) }}"
    owner: "{{ item.owner }}"
    mode: "{{ item.mode }}"
    absent: "{{ item.absent }}"
  loop: "{{ raftpi_files }}"
  loop_control:
    label: "{{ item.dest }}"
  notify: "{{ item.notify }}"
