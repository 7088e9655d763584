---
- name: Check the inventory
  ansible.builtin.import_tasks: check_inventory.yml

- name: Find an address at which this computer reaches the board
  ansible.builtin.import_tasks: find_usable_address.yml

- name: Read the SD cards
  ansible.builtin.import_tasks: read_card.yml

- name: Check the releases of the boards
  ansible.builtin.import_tasks: check_versions.yml

- name: Collect information about the board
  ansible.builtin.import_tasks: survey.yml

- name: Apply the settings for messages and access
  ansible.builtin.import_tasks: apply_messages_and_access.yml
