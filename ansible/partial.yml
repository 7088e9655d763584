---
# Only for `make boards`, while a board is off: applies the settings for messages, and those changes of
# keys and tokens that do not need all boards. It installs and restarts nothing. `make boards` has
# compared the SD cards with the inventory before.
- name: Apply the settings for messages and access
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" } # see site.yml
  become: true
  tasks:
    - name: Apply the settings for messages and access
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: access/partial
