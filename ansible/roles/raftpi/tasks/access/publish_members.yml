---
# Tell a board and its running services the keys and addresses of all members. They need no restart
# for this. The board is raftpi_target_host, or else the one that runs these tasks.
- name: Determine the members and keys that all boards get now
  ansible.builtin.set_fact:
    raftpi_members_text: "{{ lookup('ansible.builtin.template', 'members.toml.j2') }}"
    raftpi_trusted_text: "{{ lookup('ansible.builtin.template', 'trusted.toml.j2') }}"

- name: Install the public keys
  raftpi_file:
    content: "{{ raftpi_trusted_text }}"
    dest: /etc/raftpi/trusted.toml
  when: "[raftpi_access_files.trusted] | raftpi_differing_files(raftpi_found_paths) != []"
  register: raftpi_trusted_file

# New boards get the whole file later.
- name: Update the members in raftpi.toml
  ansible.builtin.replace:
    path: /etc/raftpi/raftpi.toml
    regexp: '(?s)^\[\[member\]\]\n.*?(?=^(?:#[^\n]*\n)?\[lamp\]$)'
    replace: "{{ raftpi_members_text }}"
    # Exit codes 11 to 17 concern keys and data, which later tasks may still replace.
    validate: sh -c '/usr/local/bin/raftpi node --config "$0" --check; case $? in 0|1[1-7]) ;; *) exit 1;; esac' %s
  vars:
    ansible_remote_tmp: /var/tmp # otherwise the module creates one for root, with a warning
  when:
    - hostvars[raftpi_target_host | default(inventory_hostname)].raftpi_survey.settings != {}
    - not (raftpi_is_survey_valid and raftpi_survey.settings | raftpi_has_members(raftpi_members_text))
  register: raftpi_members_file

# The gateway reads them by itself. A stopped daemon stays stopped. In a rollback, the daemon of this
# board may still be starting, and a reload would wait for that without a time limit. With a
# damaged unit file, systemd would restart the daemon instead.
- name: Let the running daemon read the keys and members
  ansible.builtin.shell: >-
    [ "$(systemctl show --value --property CanReload raftpi.service)" = no ]
    || systemctl try-reload-or-restart {{ raftpi_reload_option }} raftpi.service
  vars:
    raftpi_reload_option: "{{ '--no-block' if raftpi_target_host | default('') == inventory_hostname else '' }}"
    raftpi_has_new_files: >-
      {{ [raftpi_trusted_file, raftpi_members_file, raftpi_written_rights, raftpi_deleted_rights] | select('changed') | list != [] }}
  changed_when: raftpi_has_new_files
  when:
    # A new board has got its unit after the survey.
    - >-
      raftpi_is_last_step | default(false)
      or 'raftpi.service' in hostvars[raftpi_target_host | default(inventory_hostname)].raftpi_survey.files
    - >-
      raftpi_has_new_files
      or hostvars[raftpi_target_host | default(inventory_hostname)].raftpi_survey.in_force.published | default('') != raftpi_published_hash
