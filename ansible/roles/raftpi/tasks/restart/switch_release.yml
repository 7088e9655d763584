---
# Give a board its settings and its release, and restart the services that need it.

# When an old address is removed, the connections that the daemon has opened from it break.
- name: Transfer the leadership before a change of address
  ansible.builtin.import_tasks: restart/transfer_leadership.yml
  when: "'address' in raftpi_changes"

- name: Select the new release and settings
  ansible.builtin.import_tasks: restart/select_release.yml

# A daemon that has confirmed a write must come back after a power cut.
- name: Let raftpi start at each boot
  ansible.builtin.systemd_service:
    name: raftpi
    enabled: true
  when: raftpi_survey.units['raftpi.service'].UnitFileState != 'enabled'

- name: Write all changes to the SD card
  ansible.builtin.import_tasks: install/sync.yml

- name: Transfer the leadership before a restart
  ansible.builtin.import_tasks: restart/transfer_leadership.yml
  when: "'daemon' in raftpi_changes and 'address' not in raftpi_changes"

# With a damaged unit, the daemon may have run as root until now.
- name: Correct the owner of the data
  ansible.builtin.import_tasks: install/own_data.yml
  when: >-
    not raftpi_is_new and '/etc/systemd/system/raftpi.service'
    in raftpi_service_files | raftpi_differing_files(raftpi_survey.paths) | map(attribute='dest')

# It reports that it is ready when it has read its data and listens. A new place for backups needs no
# restart.
- name: Start raftpi
  ansible.builtin.systemd_service:
    name: raftpi
    state: "{{ 'restarted' if 'daemon' in raftpi_changes else 'reloaded' if 'backup' in raftpi_changes else 'started' }}"
    daemon_reload: true
  timeout: "{{ raftpi_ready_timeout_s | int }}"

- name: Start the LED service
  ansible.builtin.systemd_service:
    name: raftpi-led
    enabled: true
    state: "{{ 'restarted' if 'lamp' in raftpi_changes else 'started' }}"
  when: raftpi_lamp | bool

# The gateway reports that it is ready when it listens, so this fails if it cannot start.
- name: Start the gateway
  ansible.builtin.systemd_service:
    name: raftpi-web
    enabled: true
    state: "{{ 'restarted' if 'web' in raftpi_changes else 'started' }}"
  when: raftpi_web | bool

# A strip that fails is no reason to give the board its old release back.
- name: Restart the strip
  ansible.builtin.systemd_service:
    name: raftpi-strip
    state: restarted
    no_block: true
  when: raftpi_restarts_strip

- name: Start the timer for daily backups
  ansible.builtin.systemd_service:
    name: raftpi-backup.timer
    enabled: true
    state: started
  when: raftpi_has_backups
