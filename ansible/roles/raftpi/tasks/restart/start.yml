---
- name: Find an address at which this computer reaches the board
  ansible.builtin.import_tasks: survey/find_usable_address.yml

# Such a board would only wait, and one with 0.11.0 would create an empty cluster.
- name: Look for a restore that has not brought the data yet
  raftpi_shell: { cmd: "{{ raftpi_mark_command }} look {{ raftpi_data_directory | quote }}" }
  register: raftpi_restore_probe
  changed_when: false
  check_mode: false

- name: Check that no restore is unfinished
  ansible.builtin.assert:
    that: "'awaits_data=yes' not in raftpi_restore_probe.stdout_lines"
    fail_msg: "{{ inventory_hostname }} was not started, because a restore has begun and has not given it the data. Run `make boards-restore` again"
    quiet: true

- name: Start raftpi
  ansible.builtin.systemd_service:
    name: raftpi
    state: started

- name: Start the LED service
  ansible.builtin.systemd_service:
    name: raftpi-led
    state: started
  when: raftpi_lamp | bool

# The summary reports a failure.
- name: Start the strip
  ansible.builtin.systemd_service:
    name: raftpi-strip
    state: started
  failed_when: false
  when: raftpi_strip | bool

- name: Wait until the board works
  ansible.builtin.import_tasks: restart/wait_for_leader.yml
