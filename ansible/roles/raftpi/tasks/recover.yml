---
# Make a new cluster from the best data, if the old one has no majority any more. If an earlier run has
# done so, the new cluster works already, and this run continues.
- name: Read what the data directory of each board holds
  ansible.builtin.command: /usr/local/bin/raftpi recover --json
  register: _raftpi_reached
  changed_when: false
  failed_when: false
  ignore_unreachable: true
  check_mode: false

- name: Determine which board has the best data
  ansible.builtin.set_fact:
    raftpi_rest: "{{ raftpi_members | raftpi_remains(hostvars, raftpi_before_failed_entry | bool) }}"

- name: Determine which lost boards were not named
  ansible.builtin.set_fact:
    raftpi_unnamed: "{{ raftpi_rest.lost | default([]) | difference(raftpi_lost | raftpi_list) }}"

- name: Print what is left
  ansible.builtin.debug:
    msg: "{{ raftpi_rest.lines }}"
  run_once: true

- name: Check that there is data
  ansible.builtin.assert:
    that: raftpi_rest.state != "empty"
    fail_msg: No board has data that can be read. If there is a backup, use restore.yml
    quiet: true
  run_once: true

- name: Check that all entries can be applied
  ansible.builtin.assert:
    that: raftpi_rest.state != "failed"
    fail_msg: >-
      An entry cannot be applied. Nothing was changed. Install a later release, or add -e raftpi_before_failed_entry=true
      to use the state before it: then it and all later entries are lost
    quiet: true
  run_once: true

- name: Print that there is no need for a new cluster
  ansible.builtin.debug:
    msg: "Nothing was changed. Most boards have their data, so nothing is lost: start them with start.yml"
  when: raftpi_rest.state == "stopped"
  run_once: true

- name: Print how to make a new cluster
  ansible.builtin.debug:
    msg: >-
      Nothing was changed. If {{ raftpi_rest.lost | join(' or ') }} can still start, start them, and nothing is lost. If
      not, make a new cluster from the data of {{ raftpi_rest.best.name }}. What the others confirmed later is lost, and
      they must stay off: ansible-playbook recover.yml -e raftpi_lost={{ raftpi_rest.lost | join(',') }}{{
      ' -e raftpi_before_failed_entry=true' if raftpi_before_failed_entry | bool else '' }}
  when: raftpi_rest.state == "lost" and raftpi_unnamed != []
  run_once: true

- name: Print that the cluster works
  ansible.builtin.debug:
    msg: The cluster works, so no new one is made
  when: raftpi_rest.state == "works"
  run_once: true

- name: End here without a new cluster
  ansible.builtin.meta: end_play
  when: raftpi_rest.state == "stopped" or raftpi_rest.state == "lost" and raftpi_unnamed != []

- name: Leave out the lost boards
  ansible.builtin.meta: end_host
  when: _raftpi_reached is unreachable

- name: Make a new cluster
  when: raftpi_rest.state == "lost" and not ansible_check_mode
  block:
    - name: Stop all boards that are left
      ansible.builtin.systemd_service:
        name: raftpi
        state: stopped

    - name: Make a new cluster from the best data
      ansible.builtin.command:
        argv: >-
          {{ ['/usr/local/bin/raftpi', 'recover', '--new-cluster'] + raftpi_bounds
          + ansible_play_hosts | raftpi_known_bounds(hostvars, '_raftpi_reached')
          + (['--before-failed-entry'] if raftpi_before_failed_entry | bool else [])
          + (['--lost'] + raftpi_rest.others if raftpi_rest.others else []) }}
      changed_when: true
      when: inventory_hostname == raftpi_rest.best.host

- name: Start the best board
  ansible.builtin.systemd_service:
    name: raftpi
    state: started
  when: inventory_hostname == raftpi_rest.best.host
