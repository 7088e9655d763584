---
# Only these settings, so that others stay which programs have made since the boot. All files are
# read, so that a later file of the owner takes precedence now, as it does at a boot.
- name: Apply the settings of the kernel
  ansible.builtin.command: >-
    /usr/lib/systemd/systemd-sysctl
    {{ lookup('ansible.builtin.file', 'sysctl.conf') | regex_findall('(?m)^net[a-z0-9_.]+') | map('regex_replace', '^', '--prefix=') | join(' ') }}
  changed_when: true

- name: Reload NetworkManager
  ansible.builtin.systemd_service:
    name: NetworkManager
    state: reloaded

- name: Turn off Wi-Fi power save
  ansible.builtin.command: iw dev {{ item }} set power_save off
  loop: "{{ raftpi_survey.wireless if raftpi_survey.has_iw else [] }}"
  changed_when: true

- name: Start the hardware watchdog
  ansible.builtin.systemd_service:
    daemon_reexec: true

- name: Restart the journal
  ansible.builtin.systemd_service:
    name: systemd-journald
    state: restarted
  listen: Move the journal

- name: Write the journal from memory to its place
  ansible.builtin.command: journalctl --flush
  changed_when: true
  listen: Move the journal

- name: Reload systemd
  ansible.builtin.systemd_service:
    daemon_reload: true

# Otherwise the boards would disagree for some seconds. A stopped daemon reads them when it starts.
- name: Let the daemon read the numbers of the changes
  ansible.builtin.command: systemctl reload --no-block raftpi.service # noqa: command-instead-of-module
  changed_when: false
  failed_when: false
  when: raftpi_survey.units['raftpi.service'].ActiveState == 'active'
