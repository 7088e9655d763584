---
- name: Find an address at which this computer reaches the board
  ansible.builtin.import_tasks: survey/find_usable_address.yml

- name: Check the variable raftpi_board
  ansible.builtin.assert:
    that: raftpi_board == 'all' or raftpi_members | raftpi_find_board(raftpi_board) != {}
    fail_msg: >-
      Say which board: make boards-uninstall raftpi_board=NAME, with a name of the inventory
      ({{ raftpi_members | map(attribute='name') | join(', ') }}), or raftpi_board=all
    quiet: true
  run_once: true

- name: Check that the board is no member any more
  when: raftpi_board != 'all'
  block:
    - name: Compare the SD cards with the inventory
      ansible.builtin.import_tasks: survey/compare_cards.yml
      ignore_unreachable: true

    - name: Check that the SD card is not that of a member
      ansible.builtin.fail:
        msg: "{{ raftpi_own_contradictions | raftpi_contradiction_lines + ['No board was changed.'] }}"
      vars:
        raftpi_own_contradictions: >-
          {{ raftpi_contradictions | selectattr('host', 'equalto', (raftpi_members | raftpi_find_board(raftpi_board)).host)
          | selectattr('is_about_id') | selectattr('is_member') | list }}
      when: raftpi_own_contradictions != []
      run_once: true

    - name: Determine who is a member
      ansible.builtin.import_tasks: members/find_members.yml
      vars:
        raftpi_leaving_host: "{{ (raftpi_members | raftpi_find_board(raftpi_board)).host | default('') }}"

    - name: Determine the board
      ansible.builtin.set_fact:
        raftpi_selected_board: "{{ raftpi_members | raftpi_find_board(raftpi_board) }}"

    - name: Check that the board is no member any more
      ansible.builtin.assert:
        that: raftpi_selected_board.id not in raftpi_cluster.members | map(attribute='id')
        fail_msg: >-
          {{ raftpi_selected_board.name }} is still a member of the cluster. Remove it first:
          make boards-remove raftpi_board={{ raftpi_selected_board.name }}
        quiet: true
      run_once: true

    - name: Check that the board can be reached
      ansible.builtin.assert:
        that: hostvars[raftpi_selected_board.host].raftpi_initial_status is not unreachable
        fail_msg: >-
          {{ raftpi_selected_board.name }} cannot be reached, so raftpi was not uninstalled there. Switch it on and run this again.
          If it is lost for good, delete {{ raftpi_selected_board.host }} from the inventory
        quiet: true
      run_once: true

- name: Uninstall raftpi
  ansible.builtin.include_tasks: uninstall/delete_installation.yml
  when: raftpi_board == 'all' or inventory_hostname == raftpi_selected_board.host
