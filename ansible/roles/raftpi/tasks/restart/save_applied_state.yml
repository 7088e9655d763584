---
- name: Save which release, settings and keys are in use
  raftpi_file:
    content: "{{ raftpi_applied_state | to_nice_json }}\n"
    dest: /opt/raftpi/in-force.json
  vars:
    raftpi_applied_state: "{{ raftpi_wanted_state | combine({'published': raftpi_trust.digest}) }}"
  when: not raftpi_is_survey_valid or raftpi_applied_state != raftpi_survey.in_force
