---
# This runs twice, each time before access/publish_members.yml, which lets the daemon read the file. First
# it only takes rights away. New ones come at the end, when no board can fall back to its old release.
- name: Determine which rights the board gets now
  ansible.builtin.set_fact:
    raftpi_granted_rights: >-
      {{ raftpi_all_rights | raftpi_granted_rights(raftpi_surveys, inventory_hostname,
      groups['raftpi'] + [none] * raftpi_unlisted_members | length, raftpi_is_last_step | default(false)) }}
    # A key in both files gets its role only from a rights.toml without it, not from a deleted one.
    raftpi_needs_rights_file: >-
      {{ not raftpi_is_last_step | default(false) and raftpi_survey | raftpi_hides_role(raftpi_listed_clients) }}

- name: Install the keys with rights
  raftpi_file:
    content: "{{ raftpi_rights_text }}"
    dest: /etc/raftpi/rights.toml
  when: "[raftpi_access_files.rights] | raftpi_differing_files(raftpi_found_paths) != []"
  register: raftpi_written_rights

- name: Delete the last keys with rights
  raftpi_file:
    dest: /etc/raftpi/rights.toml
    absent: true
  when:
    - raftpi_granted_rights.clients == [] and raftpi_survey.rights.has_file and not raftpi_needs_rights_file
    - not raftpi_survey | raftpi_keeps_rights_file(raftpi_all_rights, raftpi_listed_clients)
  register: raftpi_deleted_rights

# The gateway notices a new file by itself.
- name: Copy the tokens for the gateway
  ansible.builtin.copy:
    content: "{{ raftpi_access_files.tokens.content }}"
    dest: "{{ raftpi_web_tokens_path }}"
    owner: root
    group: raftpi
    mode: "0640"
  when: "[raftpi_access_files.tokens] | raftpi_differing_files(raftpi_found_paths) != []"
