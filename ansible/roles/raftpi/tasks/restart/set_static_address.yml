---
# The old address stays beside the new one, so this interrupts no connection. A later run removes it,
# when neither Ansible nor the daemon uses it, and this computer has reached the board at the new one.
- name: Print the settings for the static address
  ansible.builtin.debug:
    msg: "{{ raftpi_own_interface.name }} would get: {{ raftpi_nmcli_arguments | join(' ') }}"
  changed_when: true
  when: ansible_check_mode

- name: Change the settings of NetworkManager
  when: not ansible_check_mode
  vars:
    raftpi_nmcli_modify: [nmcli, connection, modify, "{{ raftpi_own_interface.uuid }}"]
  block:
    - name: Set the static address
      ansible.builtin.command:
        argv: "{{ raftpi_nmcli_modify + raftpi_nmcli_arguments }}"
      changed_when: true

    # If ansible_host is a name, ssh may use the address that is removed. The next task connects again.
    - name: Use the static address
      ansible.builtin.command: nmcli device reapply {{ raftpi_own_interface.name }}
      changed_when: true
      ignore_unreachable: true

    # NetworkManager first asks whether another device has it (RFC 5227), and reports no error if so.
    - name: Wait until the board has the address (FAILED - RETRYING means not yet)
      ansible.builtin.command: ip -4 -brief address show {{ raftpi_own_interface.name }}
      register: raftpi_own_addresses
      changed_when: false
      until: raftpi_static_address in (raftpi_own_addresses.stdout | default('')).split()
      delay: 1
      retries: 10
  rescue:
    - name: Put the old network settings back
      ansible.builtin.command:
        argv: "{{ item }}"
      loop:
        - "{{ raftpi_nmcli_modify + raftpi_own_interface | raftpi_old_nmcli_arguments }}"
        - [nmcli, device, reapply, "{{ raftpi_own_interface.name }}"]
      changed_when: true

    - name: Print why the address was not set
      ansible.builtin.fail:
        msg: >-
          it did not get the address {{ raftpi_static_address }}.
          {{ ansible_failed_result.stderr | default('Does another device have it? See: journalctl -u NetworkManager', true) }}

- name: Let the static address survive a boot
  ansible.builtin.import_tasks: install/keep_static_address.yml

- name: Warn of a static address that may not survive a boot
  ansible.builtin.debug:
    msg: "WARNING: on {{ inventory_hostname }}, {{ raftpi_own_interface | raftpi_address_warning }}"
  when: raftpi_own_interface | raftpi_address_warning != ""
