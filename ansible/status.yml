---
# Prints a table of the whole cluster, from the board that has the most information.
#
#   ansible-playbook status.yml
- name: Show the cluster
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" } # see site.yml
  become: true
  ignore_unreachable: true
  tasks:
    - name: Show the cluster
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: report/status
