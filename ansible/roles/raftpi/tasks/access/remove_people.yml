---
# Only those leave whom the copy of the inventory lists. Other members were added by hand.
- name: Remove the users from the group raftpi whom the inventory no longer has
  vars:
    raftpi_leaving_people: >-
      {{ raftpi_record_part.old.settings[raftpi_record_part.id | string].raftpi_people | default([]) | raftpi_list
      | reject('in', raftpi_people | raftpi_list) | select('in', raftpi_survey.people) | unique | list }}
  block:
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
