---
- name: Check the inventory
  ansible.builtin.import_tasks: check/inventory.yml

- name: Find an address at which this computer reaches the board
  ansible.builtin.import_tasks: survey/find_usable_address.yml

- name: Read the SD cards
  ansible.builtin.import_tasks: survey/read_card.yml

- name: Check the releases of the boards
  ansible.builtin.import_tasks: check/versions.yml

- name: Collect information about the board
  ansible.builtin.import_tasks: survey/survey.yml

- name: Apply the settings for messages and access
  ansible.builtin.import_tasks: access/apply_messages_and_access.yml
