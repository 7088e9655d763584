---
# Find boards that do not answer at their address in the inventory, because they have not got it yet,
# and reach them at the one that the others know.
- name: Check that no board is left out
  ansible.builtin.import_tasks: check/no_limit.yml

- name: Find an address at which this computer reaches the board
  ansible.builtin.import_tasks: survey/find_usable_address.yml

- name: Try the addresses in the inventory
  ansible.builtin.command: cat /etc/raftpi/raftpi.toml
  register: _raftpi_probe
  changed_when: false
  failed_when: false
  ignore_unreachable: true
  check_mode: false

- name: Determine the old addresses
  ansible.builtin.set_fact:
    _raftpi_old_addresses: "{{ raftpi_members | raftpi_old_addresses(hostvars) }}"

- name: Check that the boards can get their new addresses
  ansible.builtin.assert:
    that: raftpi_hosts_without_new_address == []
    fail_msg: >-
      {{ raftpi_hosts_without_new_address | join(', ') }} cannot be reached at the new address. Give it this address first, in your router or
      on the board, or set raftpi_static_address in the inventory. Then run this playbook again. Nothing was changed
    quiet: true
  vars:
    raftpi_hosts_without_new_address: >-
      {{ _raftpi_old_addresses | reject('in', ansible_play_hosts | map('extract', hostvars)
      | selectattr('raftpi_static_address', 'defined') | map(attribute='inventory_hostname')) | list }}
  run_once: true

- name: Reach the board at its old address
  ansible.builtin.set_fact:
    ansible_host: "{{ _raftpi_old_addresses[inventory_hostname] }}"
  when: inventory_hostname in _raftpi_old_addresses

- name: Look for NetworkManager, which changes the address
  ansible.builtin.command: systemctl is-active NetworkManager # noqa: command-instead-of-module
  register: _raftpi_network_manager
  changed_when: false
  failed_when: false
  check_mode: false
  when: inventory_hostname in _raftpi_old_addresses

- name: Check that NetworkManager can change the addresses
  ansible.builtin.assert:
    that: raftpi_without_network_manager == []
    fail_msg: >-
      {{ raftpi_without_network_manager | join(', ') }} has no NetworkManager, so this playbook cannot change its address. Change it
      in the settings of the board, then run the playbook again. Nothing was changed
    quiet: true
  vars:
    raftpi_network_manager_codes: "{{ _raftpi_old_addresses | map('extract', hostvars, ['_raftpi_network_manager', 'rc']) }}"
    raftpi_without_network_manager: >-
      {{ _raftpi_old_addresses | zip(raftpi_network_manager_codes) | rejectattr(1, 'equalto', 0) | map(attribute=0) | list }}
  run_once: true
