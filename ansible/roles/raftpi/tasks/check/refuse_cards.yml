---
# An SD card contradicts the inventory, so the run ends. But taking access away is never refused: the
# other boards get that change first, as if the doubtful ones were off.
- name: Ask who is a member
  ansible.builtin.command: /usr/local/bin/raftpi status --config /etc/raftpi/raftpi.toml --json --timeout {{ raftpi_status_timeout_s }}
  register: raftpi_initial_status
  changed_when: false
  failed_when: false
  check_mode: false

- name: Compare the SD cards again, with the members that the leader lists
  ansible.builtin.set_fact:
    raftpi_contradictions: >-
      {{ raftpi_members | raftpi_contradictions(raftpi_cards, raftpi_known_nodes.members) + groups['raftpi'] | raftpi_unread_cards(hostvars) }}

- name: Take access away on the other boards
  when:
    - raftpi_contradictions != []
    - inventory_hostname not in raftpi_contradictions | selectattr('is_about_id') | raftpi_doubtful_hosts
    - raftpi_cards[inventory_hostname].id | default(0) != 0
  block:
    - name: Collect information about the board
      ansible.builtin.import_tasks: survey/survey.yml

    - name: Read the copy of the inventory
      ansible.builtin.import_tasks: survey/read_record.yml

    - name: Determine whether a key, a token or a person loses access
      ansible.builtin.set_fact:
        raftpi_loses_access: "{{ raftpi_removals.takes_away }}"

    - name: Apply the settings for messages and access
      ansible.builtin.include_tasks: access/apply_messages_and_access.yml
      when: raftpi_loses_access

- name: Stop, because an SD card contradicts the inventory
  ansible.builtin.fail:
    msg: "{{ raftpi_contradictions | raftpi_contradiction_lines + [raftpi_last_line] }}"
  vars:
    raftpi_changed_hosts: >-
      {{ ansible_play_hosts | map('extract', hostvars) | selectattr('raftpi_loses_access', 'defined') | selectattr('raftpi_loses_access')
      | map(attribute='inventory_hostname') | join(', ') }}
    raftpi_last_line: >-
      {{ 'Only the settings for messages and access were applied, on ' ~ raftpi_changed_hosts
      ~ '. Any other board accepts old keys and tokens until it hears from these.'
      if raftpi_changed_hosts and not ansible_check_mode else 'No board was changed.' }}
  when: raftpi_contradictions != []
  run_once: true
