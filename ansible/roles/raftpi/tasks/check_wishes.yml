---
# Release 0.5.0 would run a stopped entry, and cannot read a file with `prefer`.
- name: Check the stops and the preferred boards
  any_errors_fatal: true
  block:
    - name: Ask the cluster which services and jobs are stopped
      ansible.builtin.command: "{{ raftpi_stops_command }}"
      register: raftpi_stops_result
      changed_when: false
      failed_when: false
      check_mode: false
      when: raftpi_survey.is_installed and raftpi_surveys | raftpi_knows_wishes

    - name: Check that no service or job is stopped or prefers a board
      ansible.builtin.assert:
        that: raftpi_wish_errors == []
        fail_msg: "Nothing was installed. {{ raftpi_wish_errors | join('. ') }}"
        quiet: true
      vars:
        raftpi_stops_results: "{{ ansible_play_hosts | map('extract', hostvars) | map(attribute='raftpi_stops_result', default={}) | list }}"
        raftpi_wish_errors: >-
          {{ raftpi_one_board | raftpi_wish_errors(raftpi_surveys, raftpi_stops_results, raftpi_release, raftpi_restart_anyway | bool) }}
