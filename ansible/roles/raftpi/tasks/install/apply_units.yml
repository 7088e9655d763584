---
# raftpi_units_now is a part of raftpi_unit_differences. Nothing is restarted, and a daemon with data
# is only enabled.
- name: Start or stop services and timers
  ansible.builtin.systemd_service:
    name: "{{ item.name }}"
    enabled: "{{ item.is_on }}"
    state: "{{ omit if item.service == 'daemon' and not raftpi_is_new else 'started' if item.is_on else 'stopped' }}"
    daemon_reload: true
    # systemd starts the gateway after the daemon, which may wait for its address without an end.
    no_block: "{{ item.service == 'web' and (raftpi_survey.units['raftpi.service'].ActiveState == 'activating' or raftpi_start_result is failed) }}"
  timeout: "{{ raftpi_ready_timeout_s | int }}"
  loop: "{{ raftpi_units_now }}"
  loop_control:
    label: "{{ item.name }}"
  when: not ansible_check_mode or item.name in raftpi_survey.files
  register: raftpi_corrected_units
  ignore_errors: true

- name: Name the units that have failed
  ansible.builtin.include_tasks: report/units.yml
  when: raftpi_corrected_units is failed
