---
# Gives a board another address: the one that ansible_host or raftpi_static_address in the inventory
# has now. The others learn it without a restart. The board may also have the new address already.
#   ansible-playbook readdress.yml [--check]
- name: Find boards at their old addresses
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" } # see site.yml
  become: true
  tasks:
    - name: Find boards at their old addresses
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: survey/find_old_addresses

- name: Change the addresses
  ansible.builtin.import_playbook: site.yml
