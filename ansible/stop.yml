---
# Stops raftpi on every board, or on some: ansible-playbook stop.yml --limit pi3
- name: Stop raftpi
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1" } # as in raftpi.service
  become: true
  tasks:
    - name: Stop raftpi
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: stop
