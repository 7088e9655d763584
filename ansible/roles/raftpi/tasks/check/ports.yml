---
# Behind a firewall, a board would wait for the others until a time limit ends.
- name: Try the ports of the boards that join
  ansible.builtin.script:
    cmd: closed_ports.py {{ raftpi_joining_ports | rejectattr('host', 'equalto', inventory_hostname) | list | to_json | quote }}
    executable: /usr/bin/python3 -I
  register: raftpi_ports_run
  changed_when: false

- name: Report the closed ports of this board
  when: raftpi_closed_ports is any
  vars:
    raftpi_closed_ports: >-
      {{ ansible_play_hosts | reject('equalto', inventory_hostname) | map('extract', hostvars, ['raftpi_ports_run', 'stdout_lines'])
      | map('last') | map('from_json') | map('dict2items') | flatten | selectattr('key', 'equalto', inventory_hostname) | map(attribute='value') }}
    raftpi_port_list: "{{ raftpi_closed_ports | flatten | unique | sort | join(',') }}"
  block:
    - name: Warn of closed ports
      ansible.builtin.debug:
        msg: >-
          WARNING: other boards reach SSH on {{ inventory_hostname }}, but not TCP port {{ raftpi_port_list }}. Allow this in
          its firewall, such as with: sudo ufw allow {{ raftpi_port_list }}/tcp

    - name: Check that another board can reach this one
      ansible.builtin.assert:
        that: raftpi_closed_ports | reject('contains', raftpi_own_member.peer | urlsplit('port')) | list != []
        fail_msg: "{{ inventory_hostname }} cannot join while {{ raftpi_own_member.peer }} is closed"
        quiet: true
      any_errors_fatal: true
