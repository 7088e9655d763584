---
# Give a board the settings, units, release and keys with which it starts next time.
- name: Set the static address
  ansible.builtin.import_tasks: restart/set_static_address.yml
  when: "'address' in raftpi_changes"

- name: Install the command raftpi
  raftpi_file:
    content: "{{ lookup('ansible.builtin.file', 'raftpi', rstrip=false) }}"
    dest: /usr/local/bin/raftpi
    mode: "0755"
  when: not raftpi_survey.is_installed

# After a power cut the old release starts with this file. If it refuses the file (exit code 10), the
# file is written only after the new release is selected.
- name: Configure raftpi
  ansible.builtin.template: &settings
    src: raftpi.toml.j2
    dest: /etc/raftpi/raftpi.toml
    owner: root
    group: root
    mode: "0644"
    # Exit codes 11 to 17 concern keys and data, which later tasks may still replace.
    # The sync comes before the rename, because an empty file would count as that of a board with data.
    validate: >-
      sh -c 'sync "$0"; {{ raftpi_new_command }} node --config "$0" --check; case $? in 0|1[1-7]) ;; *) exit 1;; esac;
      /usr/local/bin/raftpi node --config "$0" --check; case $? in 10) exit 10;; esac' %s
  register: raftpi_configured
  failed_when: raftpi_configured is failed and raftpi_configured.exit_status | default(0) != 10

- name: Install the systemd units
  ansible.builtin.import_tasks: install/apply_files.yml
  vars:
    raftpi_files: "{{ raftpi_service_files | raftpi_differing_files(raftpi_survey.paths) }}"

# From now on, the board starts the new release.
- name: Select the new release
  ansible.builtin.file:
    src: "{{ raftpi_release_directory }}"
    dest: /opt/raftpi/current
    state: link
    force: true
    follow: false
    owner: root
    group: root

- name: Configure raftpi with settings that the old release does not know
  ansible.builtin.template: *settings
  when: raftpi_configured.exit_status | default(0) == 10

- name: Use the next keys
  ansible.builtin.command: "{{ raftpi_new_command }} keys switch {{ item }}"
  loop: "{{ raftpi_key_files }}"
  changed_when: true
  when: raftpi_has_next_keys
