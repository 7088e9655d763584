---
- name: Install the destinations of notifications
  ansible.builtin.copy:
    content: |
      {% for name, value in raftpi_notify_settings.items() %}
      {{ name }} = {{ value | to_json(ensure_ascii=false) }}
      {% endfor %}
    dest: /etc/raftpi/notify.toml
    owner: raftpi
    group: raftpi
    mode: "0600"
    validate: "{{ raftpi_new_command }} notify --validate %s"
  diff: false # they are secrets
  when: raftpi_notify_settings != {} and raftpi_release_can_notify

- name: Delete the destinations of notifications
  ansible.builtin.file:
    path: /etc/raftpi/notify.toml
    state: absent
  when: raftpi_notify_settings == {} and raftpi_survey.has_notify_settings

- name: Warn that this release sends no notifications
  ansible.builtin.debug:
    msg: "WARNING: release {{ raftpi_release }} cannot send notifications or heartbeats"
  when: raftpi_notify_settings != {} and not raftpi_release_can_notify
