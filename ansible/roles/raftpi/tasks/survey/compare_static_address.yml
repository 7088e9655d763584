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

- name: Ask which addresses a login uses
  vars:
    ansible_become: false
    raftpi_login_command: cat /proc/sys/kernel/random/boot_id; echo "$SSH_CONNECTION"
  check_mode: false
  ignore_unreachable: true
  block:
    - name: Log in to the board
      ansible.builtin.shell: "{{ raftpi_login_command }}" # noqa: command-instead-of-shell
      register: raftpi_usual_login
      changed_when: false
      failed_when: false

    # A fact, because the next task changes the variable from which they are read.
    - name: Read the owner's options for SSH
      ansible.builtin.set_fact:
        _raftpi_ssh_options: >-
          {{ ansible_ssh_common_args | default(lookup('ansible.builtin.config', 'ssh_common_args', plugin_type='connection', plugin_name='ssh')) }}

    # A new connection with the owner's settings for this host, and with its known host key.
    - name: Log in at the static address
      ansible.builtin.shell: "{{ raftpi_login_command }}" # noqa: command-instead-of-shell
      vars:
        ansible_control_path: none
        # After survey/find_usable_address.yml has chosen an address, its options apply. It prefers the static one.
        ansible_ssh_common_args: >-
          -o ControlPath=none -o HostName={{ raftpi_static_address | split('/') | first }} -o HostKeyAlias={{ raftpi_known_host }}
          {{ _raftpi_ssh_options }}
        raftpi_ssh_host: "{{ hostvars[inventory_hostname].ansible_host | default(inventory_hostname) }}"
        raftpi_ssh_port: "{{ hostvars[inventory_hostname].ansible_port | default(22) }}"
        raftpi_known_host: "{{ raftpi_ssh_host if raftpi_ssh_port | int == 22 else '[%s]:%s' | format(raftpi_ssh_host, raftpi_ssh_port) }}"
      register: raftpi_static_login
      changed_when: false
      failed_when: false
      when: raftpi_removable_addresses != []

- name: Determine what may be changed now
  ansible.builtin.set_fact:
    raftpi_address_plan: >-
      {{ raftpi_own_interface | raftpi_address_plan(raftpi_survey, name=inventory_hostname, static=raftpi_static_address,
      gateway=raftpi_gateway | default('', true), removable=raftpi_removable_addresses,
      logins=[raftpi_usual_login.stdout | default(''), raftpi_static_login.stdout | default('')]) }}

- name: Determine the new settings
  ansible.builtin.set_fact:
    raftpi_nmcli_arguments: >-
      {{ raftpi_own_interface | raftpi_nmcli_arguments(raftpi_static_address, raftpi_address_plan.gateway, raftpi_dns | raftpi_list,
      raftpi_addresses_in_use + raftpi_address_plan.kept) }}

- name: Warn of a static address that does not fit the network
  ansible.builtin.debug:
    msg: "{{ raftpi_address_plan.warnings | map('regex_replace', '^', 'WARNING: ') | list }}"
  when: raftpi_address_plan.warnings != []
