---
- name: Stop and disable the units of raftpi_one_board
  ansible.builtin.command:
    cmd: /usr/local/bin/raftpi one-board remove
    removes: /opt/raftpi/current/raftpi/one_board
  register: raftpi_removed_entries
  changed_when: "'drop ' in raftpi_removed_entries.stdout | default('')"
  # A board is often removed because its files are damaged. Then the guards stay, and the holders stop below.
  failed_when: false

- name: Warn of guards that stay
  ansible.builtin.debug:
    msg: >-
      WARNING: units of raftpi_one_board cannot start on {{ inventory_hostname }} until you delete
      /etc/systemd/system/*.service.d/zz-raftpi-one-board.conf there
  when: raftpi_removed_entries.rc | default(0) != 0

- name: Find the services of raftpi
  ansible.builtin.command: systemctl list-unit-files --no-legend --plain raftpi* # noqa: command-instead-of-module
  register: raftpi_installed_units
  changed_when: false
  failed_when: raftpi_installed_units.rc != 0 and raftpi_installed_units.stderr != "" # it also fails if there are none
  check_mode: false

- name: Stop and disable the services
  ansible.builtin.systemd_service:
    name: "{{ item.split()[0] }}"
    state: stopped
    enabled: "{{ false if item.split()[1] == 'enabled' else omit }}"
  loop: "{{ raftpi_installed_units.stdout_lines }}"
  loop_control:
    label: "{{ item.split()[0] }}"
