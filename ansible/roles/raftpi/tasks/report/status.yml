---
- name: Find an address at which this computer reaches the board
  ansible.builtin.import_tasks: survey/find_usable_address.yml

- name: Get the status from every board
  ansible.builtin.command: /usr/local/bin/raftpi status --config /etc/raftpi/raftpi.toml --timeout {{ raftpi_status_timeout_s }}
  register: raftpi_status_table
  changed_when: false
  failed_when: false
  check_mode: false

- name: Select the most complete table
  ansible.builtin.set_fact:
    # Exit code 0: there is a leader. 4: there is none.
    raftpi_status_tables: >-
      {{ ansible_play_hosts_all | map('extract', hostvars, 'raftpi_status_table') | selectattr('rc', 'defined')
      | selectattr('rc', 'in', [0, 4]) | rejectattr('stdout', 'equalto', '') | sort(attribute='rc') }}

- name: Show the cluster
  ansible.builtin.debug:
    msg: "{{ raftpi_status_tables[0].stdout_lines + raftpi_status_tables[0].stderr_lines }}"
  when: raftpi_status_tables | length > 0
  run_once: true

- name: Print the state of the strip
  ansible.builtin.include_tasks: report/strip.yml
  when: raftpi_strip | bool

- name: Fail if no board has a table
  ansible.builtin.fail:
    msg: "No board can print the status: {{ raftpi_status_table.stderr | default('not reachable', true) }}"
  when: raftpi_status_tables | length == 0
