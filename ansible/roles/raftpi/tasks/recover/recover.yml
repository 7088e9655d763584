---
# Make a new cluster from the best data, if the old one has no majority any more. If an earlier run has
# done so, the new cluster works already, and this run continues.
- name: Check that no board is left out
  ansible.builtin.import_tasks: check/no_limit.yml

- name: Check the SD cards
  ansible.builtin.import_tasks: check/card_ids.yml

- name: Read what the data directory of each board holds
  ansible.builtin.command: /usr/local/bin/raftpi recover --config /etc/raftpi/raftpi.toml --json
  register: _raftpi_probe
  changed_when: false
  failed_when: false
  ignore_unreachable: true
  check_mode: false

# Only if no other board has data: that may have become newer since the interruption.
- name: Finish the new cluster of an interrupted run
  ansible.builtin.include_tasks: recover/finish_new_cluster.yml
  when:
    - _raftpi_probe.rc | default(0) == 12 # no data can be read
    - raftpi_lost | raftpi_list != [] or raftpi_before_failed_entry | bool
    - raftpi_members | raftpi_unreachable(hostvars) | difference(raftpi_lost | raftpi_list) == []
    - raftpi_members | raftpi_unread_data_error(hostvars, '_raftpi_probe', raftpi_lost | raftpi_list) == ""
    - (raftpi_members | raftpi_recovery_state(hostvars, raftpi_before_failed_entry | bool)).state == "empty"

- name: Determine which board has the best data
  ansible.builtin.set_fact:
    raftpi_recovery_state: "{{ raftpi_members | raftpi_recovery_state(hostvars, raftpi_before_failed_entry | bool) }}"

- name: Determine which lost boards were not named
  ansible.builtin.set_fact:
    raftpi_unconfirmed_lost_names: "{{ raftpi_recovery_state.lost | default([]) | difference(raftpi_lost | raftpi_list) }}"

- name: Print what is left
  ansible.builtin.debug:
    msg: "{{ raftpi_recovery_state.lines }}"
  run_once: true

- name: Check that each board has said what it holds
  ansible.builtin.assert:
    that: raftpi_unread_data_error == ""
    fail_msg: "Nothing was changed: {{ raftpi_unread_data_error }}"
    quiet: true
  vars:
    raftpi_unread_data_error: "{{ raftpi_members | raftpi_unread_data_error(hostvars, '_raftpi_probe', raftpi_lost | raftpi_list) }}"
  run_once: true

- name: Check that there is data
  ansible.builtin.assert:
    that: raftpi_recovery_state.state != "empty"
    fail_msg: No board has data that can be read. If there is a backup, use `make boards-restore`
    quiet: true
  run_once: true

- name: Check that all entries can be applied
  ansible.builtin.assert:
    that: raftpi_recovery_state.state != "failed"
    fail_msg: >-
      An entry cannot be applied. Nothing was changed. Install a later release, or add -e raftpi_before_failed_entry=true
      to use the state before it: then it and all later entries are lost
    quiet: true
  run_once: true

- name: Print that there is no need for a new cluster
  ansible.builtin.debug:
    msg: "Nothing was changed. Most boards have their data, so nothing is lost: start them with `make boards-start`"
  when: raftpi_recovery_state.state == "stopped"
  run_once: true

- name: Print how to make a new cluster
  ansible.builtin.debug:
    msg: >-
      Nothing was changed. If {{ raftpi_recovery_state.lost | join(' or ') }} can still start with the old SD card, start them, and nothing is lost. If
      not, make a new cluster from the data of {{ raftpi_recovery_state.best.name }}. What the others confirmed later is lost, and
      those cards must stay off: make boards-recover raftpi_lost={{ raftpi_recovery_state.lost | join(',') }}{{
      ' raftpi_before_failed_entry=true' if raftpi_before_failed_entry | bool else '' }}
  when: raftpi_recovery_state.state == "lost" and raftpi_unconfirmed_lost_names != []
  run_once: true

- name: Warn of the new cluster of an interrupted run
  ansible.builtin.include_tasks: recover/warn_of_prepared_cluster.yml
  when:
    - raftpi_recovery_state.state == "lost"
    - _raftpi_probe.rc | default(0) == 12 # no data can be read

- name: Print that the cluster works
  ansible.builtin.debug:
    msg: The cluster works, so no new one is made
  when: raftpi_recovery_state.state == "works"
  run_once: true

- name: End here without a new cluster
  ansible.builtin.meta: end_play
  when: raftpi_recovery_state.state == "stopped" or raftpi_recovery_state.state == "lost" and raftpi_unconfirmed_lost_names != []

- name: Leave out the lost boards
  ansible.builtin.meta: end_host
  when: _raftpi_probe is unreachable

- name: Leave out the boards without raftpi
  ansible.builtin.import_tasks: recover/leave_out_new_boards.yml

- name: Make a new cluster
  when: raftpi_recovery_state.state == "lost" and not ansible_check_mode
  any_errors_fatal: true
  block:
    - name: Determine which boards are named as off
      ansible.builtin.import_tasks: recover/find_lost_options.yml
      when: inventory_hostname == raftpi_recovery_state.best.host

    - name: Stop all boards that are left
      ansible.builtin.systemd_service:
        name: raftpi
        state: stopped

    # The best board is itself named as lost if its vote belongs to its old SD card.
    - name: Make a new cluster from the best data
      ansible.builtin.command:
        argv: >-
          {{ ['/usr/local/bin/raftpi', 'recover', '--config=/etc/raftpi/raftpi.toml', '--new-cluster', '--json'] + raftpi_new_cluster_options
          + ansible_play_hosts | raftpi_old_cluster_options(hostvars, '_raftpi_probe')
          + (['--before-failed-entry'] if raftpi_before_failed_entry | bool else [])
          + ((['--lost'] + raftpi_recovery_state.others if raftpi_recovery_state.others else []) + raftpi_lost_options)
          | reject('equalto', raftpi_recovery_state.best.name) | unique | list }}
      register: _raftpi_recovered
      changed_when: true
      when: inventory_hostname == raftpi_recovery_state.best.host

    # Otherwise the repeated restore would replace the recovered keys.
    - name: Let an unfinished restore continue with the new cluster
      raftpi_shell:
        cmd: "{{ raftpi_mark_command }} follow {{ raftpi_old_cluster_id | quote }} {{ raftpi_new_cluster_id | quote }}"
      vars:
        raftpi_old_cluster_id: "{{ (hostvars[raftpi_recovery_state.best.host]._raftpi_probe.stdout | from_json).directories[0].cluster_id }}"
        raftpi_new_cluster_id: "{{ (hostvars[raftpi_recovery_state.best.host]._raftpi_recovered.stdout | from_json).cluster_id }}"

- name: Start the best board
  ansible.builtin.systemd_service:
    name: raftpi
    state: started
  when: inventory_hostname == raftpi_recovery_state.best.host
