---
# Starts raftpi on every board, or on some: ansible-playbook start.yml --limit pi3
- name: Start raftpi
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1" } # as in raftpi.service
  become: true
  tasks:
    - name: Start raftpi
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: start

    - name: Print the result
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: summary
      vars:
        raftpi_shown_members: "{{ raftpi_members | selectattr('host', 'in', ansible_play_hosts_all) }}"
