---
# Stops raftpi on every board, on one, or on some:
#
#   ansible-playbook stop.yml [-e raftpi_board=pi3] [--limit pi2,pi3]
- name: Stop raftpi
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" } # see site.yml
  become: true
  tasks:
    - name: Choose the boards
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: survey/choose_boards

    - name: Stop raftpi
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: restart/stop
