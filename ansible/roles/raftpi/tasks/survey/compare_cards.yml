---
- name: Find an address at which this computer reaches the board
  ansible.builtin.import_tasks: survey/find_usable_address.yml

# A card that cannot be read counts as a contradiction, so that its board can still be removed.
- name: Read the SD cards
  ansible.builtin.import_tasks: survey/read_card.yml
  ignore_errors: true # noqa: ignore-errors

- name: Compare the SD cards with the inventory
  ansible.builtin.set_fact:
    raftpi_cards: "{{ groups['raftpi'] | raftpi_cards(hostvars) }}"
    raftpi_contradictions: >-
      {{ raftpi_unchecked_members | raftpi_contradictions(groups['raftpi'] | raftpi_cards(hostvars))
      + groups['raftpi'] | raftpi_unread_cards(hostvars) }}
  vars:
    # If a value is doubled, the cards say which entry is wrong.
    raftpi_unchecked_members: "{{ groups['raftpi'] | raftpi_members(hostvars, groups['raftpi']) }}"
