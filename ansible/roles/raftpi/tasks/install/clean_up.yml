---
# The next step gives this key its rights, but only if all members are in this run.
- name: Use the next key of the strip
  when: raftpi_strip_keys | length > 1 and raftpi_surveys | length == raftpi_members | length + raftpi_unlisted_members | length
  block:
    - name: Use the next key of the strip
      ansible.builtin.command: "{{ raftpi_new_command }} keys switch /etc/raftpi/strip.key"
      changed_when: true

    - name: Forget the old key of the strip
      ansible.builtin.set_fact:
        raftpi_strip_keys: "{{ raftpi_strip_keys[1:] }}"

- name: Give keys and tokens their new rights
  ansible.builtin.import_tasks: access/install_rights.yml
  when: raftpi_granted_rights is defined
  vars:
    raftpi_stage: last

# All boards work with the new release and settings. So nothing needs the old keys any more.
- name: Drop old keys
  ansible.builtin.import_tasks: access/publish_members.yml
  when: not ansible_check_mode
  vars:
    raftpi_stage: last

- name: Delete old private keys
  ansible.builtin.file:
    path: "{{ item | replace('.key', '.old.key') }}"
    state: absent
  loop: "{{ raftpi_key_files }}"
  when: raftpi_has_next_keys or raftpi_survey.has_old_keys

- name: Start the periodic health check
  ansible.builtin.import_tasks: install/apply_units.yml
  vars:
    raftpi_units_now: "{{ raftpi_unit_differences | selectattr('service', 'equalto', 'notify') }}"

- name: Let the periodic health check see the repairs
  ansible.builtin.import_tasks: report/run_regular_check.yml
  when: not raftpi_is_new and raftpi_unit_differences + raftpi_survey.damaged_files != []

- name: Start the strip
  ansible.builtin.include_tasks: install/start_strip.yml
  when: raftpi_has_strip

- name: Save which release, settings and keys are in use
  ansible.builtin.import_tasks: restart/save_applied_state.yml

# They hold passwords, and would no longer follow the profiles.
- name: Delete the copies of the Wi-Fi profiles
  ansible.builtin.file:
    path: /opt/raftpi/wifi-copy
    state: absent
  when: not raftpi_tune_network | bool and '/opt/raftpi/wifi-copy' in raftpi_survey.paths

- name: Delete old releases
  ansible.builtin.file:
    path: /opt/raftpi/{{ item }}
    state: absent
  loop: "{{ ['previous'] * ('/opt/raftpi/previous' in raftpi_survey.paths) + raftpi_old_releases }}"
  vars:
    raftpi_old_releases: >-
      {{ raftpi_survey.releases | raftpi_outdated_releases(raftpi_release, raftpi_old_release_count | int, raftpi_survey.current)
      | map('regex_replace', '^', 'releases/') | list }}
