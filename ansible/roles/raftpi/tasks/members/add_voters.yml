---
# Give boards a vote, one after the other. raftpi_verb is add for boards that are no members, and
# replace for members that have lost their data.
- name: Determine who is a member
  ansible.builtin.import_tasks: members/find_members.yml

- name: Check the variable raftpi_board
  ansible.builtin.assert:
    that: raftpi_only_board == '' or raftpi_members | raftpi_find_board(raftpi_only_board) != {}
    fail_msg: >-
      There is no board {{ raftpi_only_board }} in the inventory, only {{ raftpi_members | map(attribute='name') | join(', ') }}
    quiet: true
  run_once: true

- name: Determine which boards have no vote
  ansible.builtin.set_fact:
    raftpi_without_vote: "{{ raftpi_cluster | raftpi_without_vote(raftpi_candidates, raftpi_verb) }}"
  vars:
    raftpi_reachable: "{{ raftpi_members | selectattr('host', 'in', ansible_play_hosts) }}"
    raftpi_candidates: >-
      {{ raftpi_reachable if raftpi_only_board == '' else [raftpi_reachable | raftpi_find_board(raftpi_only_board)] }}

- name: Print which boards get a vote
  ansible.builtin.debug:
    msg: "Boards {{ raftpi_join_description }}: {{ raftpi_without_vote | map(attribute='name') | join(', ') or 'none' }}"
  vars:
    raftpi_join_description: "{{ 'to be added to the cluster' if raftpi_verb == 'add' else 'to be replaced, because of lost data' }}"
  changed_when: ansible_check_mode and raftpi_without_vote != []
  run_once: true

- name: Warn of a board whose memory is too small for the data
  ansible.builtin.debug:
    msg: "{{ raftpi_memory_warning }}"
  vars:
    raftpi_memory_warning: >-
      {{ raftpi_own_member.name | raftpi_memory_warning(raftpi_cards[inventory_hostname], raftpi_extra_settings,
      [hostvars[raftpi_cluster.command_host].raftpi_initial_status.stdout]) }}
  when:
    - raftpi_cluster.command_host != "" and inventory_hostname in raftpi_cards
    - inventory_hostname in raftpi_without_vote | map(attribute='host')
    - raftpi_memory_warning != ""

# All hosts run each round, but only one of them has something to do. So this is one after the other.
- name: Give the boards their vote
  ansible.builtin.include_tasks: members/add_one_voter.yml
  loop: "{{ raftpi_without_vote }}"
  loop_control:
    loop_var: raftpi_joining_board
    label: "{{ raftpi_joining_board.name }}"
  when: not ansible_check_mode and inventory_hostname == raftpi_joining_board.host
