---
# On standard input, because a board that is to be removed may have no room for a script.
- name: Read what the SD card says that it is
  raftpi_shell:
    cmd: /usr/bin/python3 -I -
    stdin: "{{ lookup('ansible.builtin.file', 'card.py') }}"
  register: raftpi_card_run
  changed_when: false
  check_mode: false
