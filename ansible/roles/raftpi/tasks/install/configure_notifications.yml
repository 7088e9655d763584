---
- name: Install the destinations of notifications
  ansible.builtin.copy:
    content: "{{ raftpi_access_files.notify.content }}"
    dest: /etc/raftpi/notify.toml
    owner: raftpi
    group: raftpi
    mode: "0600"
    validate: "{{ raftpi_new_command }} notify --validate %s"
  diff: false # they are secrets
  when: raftpi_notify_settings != {} and [raftpi_access_files.notify] | raftpi_differing_files(raftpi_found_paths) != []

- name: Delete the destinations of notifications
  ansible.builtin.file:
    path: /etc/raftpi/notify.toml
    state: absent
  when: raftpi_notify_settings == {} and raftpi_access_files.notify.dest in raftpi_survey.paths

# By these numbers the health check finds a board that has missed a change. The hashes are secrets too.
- name: Count the changes of the destinations
  ansible.builtin.copy:
    content: "{{ raftpi_numbers_file.content }}"
    dest: "{{ raftpi_numbers_file.dest }}"
    owner: raftpi
    group: raftpi
    mode: "0600"
  vars:
    # Of a board that is off, only the inventory is known. A value that needs more counts as empty.
    raftpi_destinations: |
      {% for given in raftpi_members | map(attribute='host') | map('extract', hostvars) %}
      {{ [given.raftpi_notify_url, given.raftpi_notify_command, given.raftpi_heartbeat_url] | map('default', '', true) | list | to_json }}
      {% endfor %}
    raftpi_numbers_file:
      dest: /etc/raftpi/changes.json
      content: "{{ raftpi_members | raftpi_change_numbers(raftpi_destinations.splitlines(), raftpi_surveys) | to_nice_json }}\n"
      owner: raftpi:raftpi
      mode: "0600"
  diff: false
  when: "[raftpi_numbers_file] | raftpi_differing_files(raftpi_found_paths) != []"
  notify: Let the daemon read the numbers of the changes
