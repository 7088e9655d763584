---
# Each run of the timer uses the current release and settings, so nothing needs a restart.
- name: Install the units of the regular check
  raftpi_file:
    content: "{{ lookup('ansible.builtin.file', raftpi_repository ~ '/systemd/' ~ item, rstrip=false) }}"
    dest: /etc/systemd/system/{{ item }}
  loop: [raftpi-notify.service, raftpi-notify.timer]
  when: raftpi_survey.files[item] | default('') != ([item] | raftpi_file_hashes(raftpi_repository ~ '/systemd'))[item]
  register: raftpi_notify_units

- name: Start the timer of the regular check
  ansible.builtin.systemd_service:
    name: raftpi-notify.timer
    enabled: true
    state: started
    daemon_reload: true
  vars:
    raftpi_timer: "{{ raftpi_survey.units['raftpi-notify.timer'] }}"
  when:
    - raftpi_notify_units is changed or raftpi_timer.ActiveState != 'active' or raftpi_timer.UnitFileState != 'enabled'
    - not ansible_check_mode or 'raftpi-notify.timer' in raftpi_survey.files
