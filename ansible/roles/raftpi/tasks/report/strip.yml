---
- name: Get the state of the strip
  ansible.builtin.shell: test -e {{ raftpi_strip_restart_note | quote }} && echo waiting || systemctl is-active raftpi-strip
  register: raftpi_strip_state
  changed_when: false
  failed_when: false
  check_mode: false

- name: Print the state of the strip
  ansible.builtin.debug:
    msg: "The strip on {{ inventory_hostname }} {{ raftpi_strip_texts[raftpi_strip_state.stdout] | default(raftpi_strip_failure) }}"
  vars:
    raftpi_strip_texts:
      active: runs
      waiting: >-
        needs a restart of this board, because config.txt has changed. Restart only one board at a time, and only
        while all others run: sudo reboot
