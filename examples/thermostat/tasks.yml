---
# Installs the service `thermostat`. `thermostat_program` may name your own copy of the program.
# See examples/thermostat/README.md.
- name: Install the thermostat
  ansible.builtin.copy:
    src: "{{ thermostat_program | default(playbook_dir ~ '/../examples/thermostat/thermostat.py') }}"
    dest: /usr/local/lib/thermostat.py
    mode: "0644"
  register: thermostat_copy

- name: Install the unit of the thermostat
  ansible.builtin.copy:
    content: |
      # raftpi restarts the service when this line changes: {{ thermostat_copy.checksum | default }}
      [Service]
      ExecStart=/usr/bin/python3 /usr/local/lib/thermostat.py
      Environment=RAFTPI_CONFIG=/etc/raftpi/raftpi.toml
      DynamicUser=yes
      # Add gpio for a relay.
      SupplementaryGroups=raftpi
      # gpiozero's library lgpio creates pipes in the working directory.
      RuntimeDirectory=thermostat
      WorkingDirectory=/run/thermostat
    dest: /etc/systemd/system/thermostat.service
    mode: "0644"
