---
# This comes before keys and tokens are deleted, so that an interrupted run cannot forget them.
- name: Read the copy of the inventory
  ansible.builtin.import_tasks: survey/read_record.yml

- name: Determine what this board adds to the copy
  ansible.builtin.set_fact:
    raftpi_record_part:
      id: "{{ raftpi_own_member.id }}"
      member_ids: "{{ raftpi_survey.settings.member | default([]) | map(attribute='id') }}"
      old: "{{ raftpi_old_record }}"
      settings: "{{ none if _raftpi_keeps_settings else raftpi_given_settings }}"
      people: "{{ raftpi_run.people }}"
      applies_only_messages: "{{ raftpi_applies_only_messages | default(false) }}"
      had_access: "{{ raftpi_access.had_access }}"
      removed: "{{ raftpi_access.removed }}"
      has_access: "{{ raftpi_access.has_access }}"
    raftpi_leaving_people: "{{ raftpi_removals.people }}"
  no_log: true

- name: Remove people, while the copy still lists them
  ansible.builtin.import_tasks: access/remove_people.yml

- name: Save a copy of the inventory
  ansible.builtin.copy:
    content: "{{ raftpi_new_record | to_nice_json(sort_keys=false) }}\n"
    dest: /etc/raftpi/inventory.json
    owner: root
    group: root
    mode: "0600"
  diff: false
  when: raftpi_new_record | to_json != raftpi_record_part.old | to_json or raftpi_survey.paths['/etc/raftpi/inventory.json'].mode != '0600'

# The daemon reads it by itself, and tells the boards that are not in this run.
- name: List the removed keys and tokens
  ansible.builtin.import_tasks: install/apply_files.yml
  vars:
    raftpi_files: "{{ [raftpi_new_record.removed | raftpi_removed_file] | raftpi_differing_files(raftpi_survey.paths) }}"
