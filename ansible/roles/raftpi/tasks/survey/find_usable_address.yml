---
# This comes before the first login, also in installer/probe.yml. The host key stays that of the name.
- name: Avoid an address of the board that this computer cannot reach
  when: ansible_host | default(inventory_hostname) is search('[.]local$')
  vars:
    raftpi_ssh_host: "{{ ansible_host | default(inventory_hostname) }}"
    raftpi_ssh_port: "{{ ansible_port | default(22) | string }}"
  block:
    - name: Find out whether the name leads to such an address
      ansible.builtin.set_fact:
        _raftpi_usable_address: "{{ lookup('ansible.builtin.pipe', raftpi_words | map('quote') | join(' ')) }}"
      vars:
        raftpi_words:
          - "{{ ansible_playbook_python }}"
          - -I
          - "{{ role_path }}/files/usable_address.py"
          - "{{ raftpi_ssh_host }}"
          - "{{ raftpi_ssh_port }}"
          - "{{ raftpi_static_address | default('', true) | string | split('/') | first }}"

    - name: Use another address of the name
      ansible.builtin.set_fact:
        ansible_ssh_common_args: >-
          {{ ansible_ssh_common_args | default(lookup('ansible.builtin.config', 'ssh_common_args', plugin_type='connection', plugin_name='ssh')) }}
          -o HostName={{ _raftpi_usable_address }}
          -o HostKeyAlias={{ raftpi_ssh_host if raftpi_ssh_port | int == 22 else '[%s]:%s' | format(raftpi_ssh_host, raftpi_ssh_port) }}
      when: _raftpi_usable_address != ""
