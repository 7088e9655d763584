---
# The daemon uses the same script. It runs before anything is installed.
- name: Find out whether the data directory is in memory
  ansible.builtin.script:
    cmd: "{{ (raftpi_repository ~ '/raftpi/system/mounts.py') | quote }} {{ raftpi_data_directory | quote }}"
    executable: /usr/bin/python3 -I
  register: raftpi_data_medium
  changed_when: false
  check_mode: false

- name: Check that the data will survive a restart
  ansible.builtin.assert:
    that: raftpi_data_medium.stdout_lines | last == 'disk'
    fail_msg: >-
      Nothing was installed. {{ raftpi_data_directory }} on {{ inventory_hostname }}
      {{ 'is in memory' if raftpi_data_medium.stdout_lines | last == 'memory' else 'may be in memory (its file system cannot be seen)' }},
      where confirmed writes are lost at a restart. Turn off the overlay file system (raspi-config, Performance), and see
      docs/OTHER_INSTALLATIONS.md#use-a-read-only-root. To install anyway, add
      -e raftpi_allow_data_in_memory=true
    quiet: true
  any_errors_fatal: true
