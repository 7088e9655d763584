---
# Taking access away is never refused, so a board whose SD card contradicts the inventory counts as off.
# Its entry in the inventory is ignored too: the others keep its id, name, address and keys as they are.
- name: Compare the SD cards with the inventory
  ansible.builtin.import_tasks: survey/compare_cards.yml
  ignore_unreachable: true

- name: Determine the name of the board, and the boards that count as off
  ansible.builtin.set_fact:
    raftpi_leaving_name: "{{ hostvars[raftpi_board].raftpi_name | default(raftpi_board, true) if raftpi_board in groups['raftpi'] else raftpi_board }}"
    raftpi_doubtful_hosts: "{{ raftpi_contradictions | raftpi_doubtful_hosts }}"

- name: Warn of the boards that count as off
  ansible.builtin.debug:
    msg: >-
      {{ ['WARNING: these boards count as off: ' ~ raftpi_doubtful_hosts | join(', ')] + raftpi_contradictions | raftpi_contradiction_lines }}
  when: raftpi_doubtful_hosts != []
  run_once: true

- name: Check that a board is left
  ansible.builtin.assert:
    that: raftpi_cards | list | difference(raftpi_doubtful_hosts) != []
    fail_msg: No board is left that could remove {{ raftpi_board }}. Correct the inventory, and run this again
    quiet: true
  when: raftpi_doubtful_hosts != []
  run_once: true

- name: Leave out the boards that count as off
  ansible.builtin.meta: end_host
  when: inventory_hostname in raftpi_doubtful_hosts
