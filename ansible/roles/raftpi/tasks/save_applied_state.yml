---
- name: Save which release, settings and keys are in use
  ansible.builtin.copy:
    content: "{{ raftpi_wanted_state | combine({'published': raftpi_published_hash}) | to_nice_json }}\n"
    dest: /opt/raftpi/in-force.json
    owner: root
    group: root
    mode: "0644"
