---
# Writes the variable `fact` of all boards in this run to the file `report`.
- name: Write the report
  hosts: localhost
  gather_facts: false
  vars:
    ansible_become: false
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  tasks:
    - name: Write the report
      ansible.builtin.copy:
        content: "{{ groups['raftpi'] | map('extract', hostvars, fact) | select('defined') | list | to_json }}"
        dest: "{{ report }}"
        mode: "0600"
