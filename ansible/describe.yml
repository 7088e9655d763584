---
# Only for `make boards`: reports what the boards have, and what the inventory wants.
# It is beside site.yml, so that relative paths in the inventory mean the same.
- name: Compare the boards with the inventory
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" } # see site.yml
  become: true
  tasks:
    - name: Describe the board
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: survey/describe

- name: Write the report
  ansible.builtin.import_playbook: ../installer/report.yml
  vars:
    fact: raftpi_description
