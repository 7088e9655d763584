---
# raftpi_files is a result of the filter raftpi_differing_files.
- name: Write the files that are missing or differ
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
