---
- name: Determine which rights the inventory and the boards have
  ansible.builtin.set_fact:
    raftpi_wanted_rights: "{{ raftpi_listed_clients | raftpi_wanted_rights(raftpi_tokens_text, raftpi_web_settings if raftpi_web | bool else {}) }}"

- name: Check that the rights can be installed
  ansible.builtin.assert:
    that: raftpi_rights_errors == []
    fail_msg: "Nothing was installed. {{ raftpi_rights_errors | join('. ') }}"
    quiet: true
  vars:
    raftpi_surveys_without_strips: "{{ dict(raftpi_surveys.keys() | zip(raftpi_surveys.values() | map('raftpi_without_strips'))) }}"
    raftpi_rights_errors: >-
      {{ raftpi_all_rights | raftpi_rights_errors(raftpi_surveys_without_strips, raftpi_listed_clients, raftpi_insecure_network | bool) }}

- name: Print who loses access
  ansible.builtin.debug:
    msg: "Not in the inventory, and so deleted: {{ raftpi_lost_access | join(', ') }}"
  vars:
    raftpi_lost_access: "{{ raftpi_survey | raftpi_without_strips | raftpi_lost_access(raftpi_all_rights, raftpi_listed_clients, raftpi_has_token_file) }}"
  when: raftpi_lost_access != []
