---
# check/inventory.yml comes later, when the role's own facts would look like mistakes.
- name: Note which variables the inventory has
  ansible.builtin.set_fact:
    _raftpi_inventory_names: "{{ hostvars[inventory_hostname] | list }}"

- name: Check that there is a backup
  ansible.builtin.assert:
    that: raftpi_backup_file is file
    fail_msg: >-
      {{ 'There is no file ' ~ raftpi_backup_file ~ '. ' if raftpi_backup_file else '' }}Name a backup on this computer:
      make boards-restore raftpi_backup_file=FILE. docs/BACKUP.md says how to fetch a nightly one
    quiet: true
  run_once: true

- name: Check that no board is left out
  ansible.builtin.import_tasks: check/no_limit.yml

- name: Find an address at which this computer reaches the board
  ansible.builtin.import_tasks: survey/find_usable_address.yml

- name: Try to reach the board, and look for raftpi and an earlier restore
  raftpi_shell: { cmd: "{{ raftpi_mark_command }} look" }
  register: _raftpi_probe
  changed_when: false
  failed_when: false
  ignore_unreachable: true
  check_mode: false

# Lost boards need the result too, because each host evaluates the condition of site.yml.
- name: Determine whether boards must be installed
  ansible.builtin.set_fact:
    raftpi_reached_hosts: "{{ raftpi_reached }}"
    raftpi_installs_boards: >-
      {{ raftpi_reached | map('extract', hostvars, ['_raftpi_probe', 'stdout']) | map('default', '') | select('search', 'incomplete=yes') | list != [] }}
  vars:
    raftpi_reached: >-
      {{ ansible_play_hosts | map('extract', hostvars) | rejectattr('_raftpi_probe', 'unreachable') | map(attribute='inventory_hostname') | list }}

# The keys of a lost board may be unknown, and services cannot be installed without it.
- name: Check that all boards answer, if any must be installed
  ansible.builtin.assert:
    that: raftpi_silent_hosts == []
    fail_msg: >-
      The restore installs new SD cards, so it needs all boards of the inventory, but {{ raftpi_silent_hosts | join(', ') }} cannot be reached.
      If a board is lost for good, keep it off, delete it in the inventory, and name it in raftpi_lost. Nothing was changed
    quiet: true
  vars:
    raftpi_silent_hosts: "{{ groups['raftpi'] | reject('in', raftpi_reached_hosts) | list }}"
  when: raftpi_installs_boards
  run_once: true

- name: Check which boards can be reached
  ansible.builtin.import_tasks: recover/check_lost_boards.yml

- name: Check the SD cards
  ansible.builtin.import_tasks: check/card_ids.yml

- name: Check that all keys may be replaced
  ansible.builtin.assert:
    that: raftpi_replace_all_keys | bool
    fail_msg: >-
      This replaces all keys of the cluster by those in {{ raftpi_backup_file }}. Nothing was changed. If you want it, add
      -e raftpi_replace_all_keys=true
    quiet: true
  run_once: true
