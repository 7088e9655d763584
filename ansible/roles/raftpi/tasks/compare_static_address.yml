---
# This changes nothing. The address is set later, one board at a time.
- name: Check that the static address fits an interface
  ansible.builtin.fail:
    msg: "{{ inventory_hostname }}: {{ raftpi_interface_error }}"
  vars:
    raftpi_interface_error: >-
      {{ raftpi_survey.interfaces | raftpi_interface_error(raftpi_interface, raftpi_static_address, ansible_host | default('')) }}
  when: raftpi_interface_error != ""

- name: Select the network interface
  ansible.builtin.set_fact:
    raftpi_own_interface: >-
      {{ raftpi_survey.interfaces | raftpi_interface(raftpi_interface, raftpi_static_address, ansible_host | default('')) }}
    raftpi_addresses_in_use: >-
      {{ [ansible_host | default('')] + raftpi_survey.settings.member | default([]) | selectattr('id', 'equalto', raftpi_own_member.id)
      | map(attribute='peer') | map('urlsplit', 'hostname') | list }}

- name: Determine the old addresses
  ansible.builtin.set_fact:
    raftpi_removable_addresses: "{{ raftpi_own_interface | raftpi_removable_addresses(raftpi_static_address, raftpi_addresses_in_use) }}"

# A new connection with the owner's settings for this host. ssh takes the first value of each option.
- name: Try to reach the board at its static address
  ansible.builtin.raw: cat /proc/sys/kernel/random/boot_id
  vars:
    ansible_become: false
    ansible_ssh_args: >-
      -o ControlPath=none -o ConnectTimeout=15 -o HostName={{ raftpi_static_address | split('/') | first }}
      {{ hostvars[inventory_hostname].ansible_ssh_args | default('') }} -o HostKeyAlias={{ raftpi_known_host }}
    raftpi_ssh_host: "{{ hostvars[inventory_hostname].ansible_host | default(inventory_hostname) }}"
    raftpi_ssh_port: "{{ hostvars[inventory_hostname].ansible_port | default(22) }}"
    raftpi_known_host: "{{ raftpi_ssh_host if raftpi_ssh_port | int == 22 else '[%s]:%s' | format(raftpi_ssh_host, raftpi_ssh_port) }}"
  register: raftpi_static_login
  changed_when: false
  failed_when: false
  ignore_unreachable: true
  check_mode: false
  when: raftpi_removable_addresses != [] and ansible_host | default('') != raftpi_static_address | split('/') | first

- name: Determine the new settings
  ansible.builtin.set_fact:
    raftpi_nmcli_arguments: >-
      {{ raftpi_own_interface | raftpi_nmcli_arguments(raftpi_static_address, raftpi_gateway, raftpi_dns | raftpi_list,
      raftpi_addresses_in_use + ([] if raftpi_is_reached else raftpi_removable_addresses)) }}
    raftpi_subnet_warnings: >-
      {{ raftpi_own_interface | raftpi_subnet_warnings(inventory_hostname, raftpi_static_address, raftpi_gateway | string,
      old=raftpi_removable_addresses, is_reached=raftpi_is_reached) }}
  vars:
    raftpi_is_reached: >-
      {{ ansible_host | default('') == raftpi_static_address | split('/') | first
      or raftpi_survey.boot_id in raftpi_static_login.stdout | default('') }}

- name: Warn of a static address that does not fit the network
  ansible.builtin.debug:
    msg: "{{ raftpi_subnet_warnings | map('regex_replace', '^', 'WARNING: ') | list }}"
  when: raftpi_subnet_warnings != []
