---
# Reports what it finds on all boards, for board.py. It changes no board.
- name: Look at all boards
  hosts: raftpi
  gather_facts: false
  ignore_unreachable: true
  tasks:
    - name: Determine the address by which the other boards reach this one
      ansible.builtin.set_fact:
        probe_address: "{{ inventory_hostname | raftpi_board_address(hostvars[inventory_hostname]) }}"

    - name: Find an address at which this computer reaches the board
      ansible.builtin.import_role:
        name: "{{ playbook_dir }}/../ansible/roles/raftpi"
        tasks_from: survey/find_usable_address

    - name: Collect facts
      ansible.builtin.raw: >-
        sh -c {{ lookup('ansible.builtin.file', playbook_dir ~ '/../ansible/roles/raftpi/files/restore_mark.sh') | quote }} sh look;
        sh -c {{ lookup('ansible.builtin.file', 'probe.sh') | quote }} sh
        {{ groups['raftpi'] | map('extract', hostvars, 'probe_address') | map('quote') | join(' ') }}
      vars:
        ansible_become: false
      register: probe_login
      changed_when: false
      ignore_errors: true

    - name: Try sudo, and list the locked files
      ansible.builtin.raw: lslocks --noheadings --notruncate --output PATH || true
      become: true
      # With -k, sudo does not rely on a password that was typed a short time ago.
      become_flags: -H -S -n -k
      vars:
        # Ansible knows a wrong password only by the English message.
        ansible_sudo_exe: env LC_ALL=C {{ hostvars[inventory_hostname].ansible_sudo_exe | default(ansible_become_exe) | default('sudo') }}
      register: probe_sudo
      changed_when: false
      ignore_errors: true
      when: probe_login is reachable

    - name: Save the results
      ansible.builtin.set_fact:
        probe_result:
          name: "{{ inventory_hostname }}"
          aliases: ["{{ raftpi_id | default('') | string }}", "{{ raftpi_name | default('') | string }}"]
          host: "{{ ansible_host | default(inventory_hostname) }}"
          address: "{{ probe_address }}"
          user: "{{ ansible_user | default('', true) }}"
          key_file: "{{ ansible_ssh_private_key_file | default(ansible_private_key_file) | default('', true) }}"
          login: "{{ probe_login | dict2items | selectattr('key', 'in', fields) | items2dict }}"
          sudo: "{{ probe_sudo | dict2items | selectattr('key', 'in', fields) | items2dict }}"
      vars:
        fields: [rc, stdout, msg]

- name: Write the report
  ansible.builtin.import_playbook: report.yml
  vars:
    fact: probe_result
