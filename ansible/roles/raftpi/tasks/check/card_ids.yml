---
# For the playbooks that make a new cluster. They take names and addresses from the boards.
- name: Compare the SD cards with the inventory
  ansible.builtin.import_tasks: survey/compare_cards.yml
  ignore_unreachable: true

- name: Check the releases of the boards
  ansible.builtin.import_tasks: check/versions.yml

- name: Check that each SD card has the id of the inventory
  ansible.builtin.fail:
    msg: "{{ raftpi_other_ids | raftpi_contradiction_lines + ['No board was changed.'] }}"
  vars:
    raftpi_other_ids: "{{ raftpi_contradictions | selectattr('is_about_id') | list }}"
  when: raftpi_other_ids != []
  run_once: true
