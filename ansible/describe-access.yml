---
# Only for `make boards`: reports who has access according to the inventory. It logs in to no board.
# It is beside site.yml, so that relative paths in the inventory mean the same.
- name: Read who has access
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" } # see site.yml
  tasks:
    - name: Read who has access
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: survey/describe_access

- name: Write the report
  ansible.builtin.import_playbook: ../installer/report.yml
  vars:
    fact: raftpi_access_description
