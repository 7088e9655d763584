---
# Install and start the timer raftpi_timer_unit, with the service of the same name.
# Each run of a timer uses the current release and settings, so nothing needs a restart.
- name: Install the service and the timer {{ raftpi_timer_unit }}
  raftpi_file:
    content: "{{ lookup('ansible.builtin.file', raftpi_repository ~ '/systemd/' ~ item, rstrip=false) }}"
    dest: /etc/systemd/system/{{ item }}
  loop: ["{{ raftpi_timer_unit | replace('.timer', '.service') }}", "{{ raftpi_timer_unit }}"]
  when: raftpi_survey.files[item] | default('') != ([item] | raftpi_file_hashes(raftpi_repository ~ '/systemd'))[item]
  register: raftpi_timer_files

- name: Start {{ raftpi_timer_unit }}
  ansible.builtin.systemd_service:
    name: "{{ raftpi_timer_unit }}"
    enabled: true
    state: started
    daemon_reload: true
  vars:
    raftpi_timer: "{{ raftpi_survey.units[raftpi_timer_unit] }}"
  when:
    - raftpi_timer_files is changed or raftpi_timer.ActiveState != 'active' or raftpi_timer.UnitFileState != 'enabled'
    - not ansible_check_mode or raftpi_timer_unit in raftpi_survey.files
