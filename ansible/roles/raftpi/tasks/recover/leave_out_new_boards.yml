---
# A board with a new SD card has nothing to stop or to start. add.yml lets it join later.
- name: Look for raftpi on the board
  ansible.builtin.stat:
    path: /etc/systemd/system/raftpi.service
    get_checksum: false
  register: _raftpi_unit
  any_errors_fatal: true

- name: Check that a board has raftpi
  ansible.builtin.assert:
    that: ansible_play_hosts | map('extract', hostvars, ['_raftpi_unit', 'stat', 'exists']) is any
    fail_msg: No board has raftpi. Restore a backup with `make boards-restore`. Nothing was changed
    quiet: true
  run_once: true

- name: Print that the board has no raftpi
  ansible.builtin.debug:
    msg: "{{ inventory_hostname }} has no raftpi, and is left out. Run `make boards` (or the playbook add.yml) afterwards"
  when: not _raftpi_unit.stat.exists

- name: Leave out the boards without raftpi
  ansible.builtin.meta: end_host
  when: not _raftpi_unit.stat.exists
