---
# This comes after survey/read_card.yml, and before the first change. A board that leaves may have any release.
- name: Check that no board has a release that is too old
  ansible.builtin.fail:
    msg: "{{ raftpi_old_release_lines }}"
  vars:
    raftpi_old_release_lines: >-
      {{ ansible_play_hosts | reject('equalto', raftpi_leaving_host | default('')) | raftpi_cards(hostvars) | raftpi_old_release_lines }}
  when: raftpi_old_release_lines != []
  run_once: true
