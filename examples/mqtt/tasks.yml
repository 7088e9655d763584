---
# Installs the bridge on every board. `bridge_settings` has the settings of raftpi-mqtt.toml.
# See docs/MQTT.md#install.
- name: Update the package lists, even if one source fails
  ansible.builtin.apt: {cache_valid_time: 86400}
  changed_when: false
  failed_when: false

- name: Install the MQTT library
  ansible.builtin.apt:
    name: python3-paho-mqtt

- name: Install the bridge
  ansible.builtin.copy:
    src: "{{ playbook_dir }}/../examples/mqtt/{{ item.file }}"
    dest: "{{ item.directory }}"
    mode: "0644"
    directory_mode: "0755"
  loop:
    - { file: bridge.py, directory: /usr/local/lib/raftpi-mqtt/ }
    - { file: raftpi-mqtt.service, directory: /etc/systemd/system/ }

- name: Write the settings of the bridge
  ansible.builtin.copy:
    content: |
      {% for name, value in bridge_settings | dictsort %}
      {{ name }} = {{ (value | string if name in ['user', 'password'] else value) | to_json(ensure_ascii=false) }}
      {% endfor %}
    dest: /etc/raftpi-mqtt.toml
    mode: "0600"
  diff: false

- name: Create the directory for a drop-in of the bridge
  ansible.builtin.file:
    path: /etc/systemd/system/raftpi-mqtt.service.d
    state: directory
    mode: "0755"

# So the next run makes up a restart that an interrupted run has left out.
- name: Let the bridge note with which files it starts
  ansible.builtin.copy:
    content: |
      [Service]
      ExecStartPre=+sh -c 'sha256sum /usr/local/lib/raftpi-mqtt/bridge.py /etc/raftpi-mqtt.toml %y > /run/raftpi-mqtt.sha256'
    dest: /etc/systemd/system/raftpi-mqtt.service.d/checksums.conf
    mode: "0644"

- name: Compare the files with those of the running bridge
  ansible.builtin.command: sha256sum --check /run/raftpi-mqtt.sha256
  register: bridge_comparison
  changed_when: false
  failed_when: false

- name: Run the bridge
  ansible.builtin.systemd_service:
    name: raftpi-mqtt
    enabled: true
    daemon_reload: "{{ bridge_comparison.rc != 0 }}"
    state: "{{ 'started' if bridge_comparison.rc == 0 else 'restarted' }}"
  when: not ansible_check_mode
