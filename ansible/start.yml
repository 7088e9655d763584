---
# Starts raftpi on every board, on one, or on some:
#
#   ansible-playbook start.yml [-e raftpi_board=pi3] [--limit pi2,pi3]
- name: Start raftpi
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" } # see site.yml
  become: true
  tasks:
    - name: Choose the boards
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: survey/choose_boards

    - name: Start raftpi
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: restart/start

    - name: Print the result
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: report/summary
      vars:
        raftpi_named_host: "{{ (raftpi_members | raftpi_find_board(raftpi_board)).host | default('') }}"
        raftpi_shown_members: "{{ raftpi_members | selectattr('host', 'in', [raftpi_named_host] if raftpi_named_host else ansible_play_hosts_all) }}"
