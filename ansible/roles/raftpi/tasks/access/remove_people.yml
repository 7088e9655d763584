---
- name: Remove users from the group raftpi
  ansible.builtin.command: gpasswd --delete {{ item | quote }} raftpi
  loop: "{{ raftpi_leaving_people }}"
  changed_when: true

- name: Warn of what these users may still have
  ansible.builtin.debug:
    msg:
      - "WARNING: {{ item }} leaves the group raftpi, but may have copied the board's admin key, and keeps the group until logout."
      - "  On each board, run: sudo loginctl terminate-user {{ item }}"
      - "  Then replace the keys from here: make boards-rotate-keys"
  loop: "{{ raftpi_leaving_people }}"
