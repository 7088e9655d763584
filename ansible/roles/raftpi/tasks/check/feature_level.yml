---
# An older release cannot read the data of a cluster with a higher feature level.
- name: Check that the release can read the data of the cluster
  ansible.builtin.assert:
    that: raftpi_level_error == ""
    fail_msg: "Nothing was installed: {{ raftpi_level_error }}"
    quiet: true
  vars:
    raftpi_status_outputs: >-
      {{ ansible_play_hosts | map('extract', hostvars, 'raftpi_initial_status') | selectattr('stdout', 'defined')
      | map(attribute='stdout') }}
    raftpi_level_error: "{{ raftpi_status_outputs | raftpi_level_error(raftpi_release, raftpi_release_level | int, raftpi_restart_anyway | bool) }}"
