---
# Hands the variable `fact` of all boards in this run to callback_plugins/raftpi_progress.py.
- name: Write the report
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Write the report
      ansible.builtin.set_fact:
        installer_report: "{{ groups['raftpi'] | map('extract', hostvars, fact) | select('defined') | list | to_json }}"
