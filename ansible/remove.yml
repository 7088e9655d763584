---
# Removes a board from the cluster, also a dead one: takes its vote away, stops its services, and
# lets the others forget its key. Its data stays on it.
#   ansible-playbook remove.yml -e raftpi_board=pi3 [--check]
- name: Remove a board from the cluster
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" } # see site.yml
  become: true
  tasks:
    - name: Take the vote of the board away and stop it
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: members/remove_member

    - name: Let the others forget its key and address
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: members/forget_member
