---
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
