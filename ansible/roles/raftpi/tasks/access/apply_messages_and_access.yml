---
# The changes that do not need all boards. Node keys and members stay as they are.
- name: Check the rights of keys and tokens
  ansible.builtin.import_tasks: check/rights.yml

- name: Configure notifications for the release that the board has
  ansible.builtin.import_tasks: install/configure_notifications.yml
  vars:
    raftpi_new_command: /usr/local/bin/raftpi
  when: not _raftpi_keeps_settings

- name: Save these changes in the copy of the inventory
  ansible.builtin.import_tasks: install/save_inventory.yml
  vars:
    raftpi_applies_only_messages: true

- name: Take rights away, and copy the tokens
  ansible.builtin.import_tasks: access/install_rights.yml

- name: Change only the clients among the keys
  when: not raftpi_insecure_network | bool
  block:
    - name: Check that the board knows the keys of the others
      ansible.builtin.assert:
        that: raftpi_survey.trusted is truthy
        fail_msg: >-
          /etc/raftpi/trusted.toml on {{ inventory_hostname }} is missing or damaged, so its client keys were not changed.
          To write it again while a board is off: make boards-site
        quiet: true

    - name: Publish the keys
      ansible.builtin.import_tasks: access/publish_members.yml
      vars:
        raftpi_stage: partial

- name: Write all changes to the SD card
  ansible.builtin.import_tasks: install/sync.yml
