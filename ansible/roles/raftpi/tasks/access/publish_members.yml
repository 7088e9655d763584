---
# Tell a board and its running services the keys and addresses of all members. They need no restart
# for this. The board is raftpi_target_host, or else the one that runs these tasks.
- name: Determine the members and keys that all boards get now
  ansible.builtin.set_fact:
    raftpi_trust: "{{ hostvars | raftpi_trust_plan(raftpi_run, raftpi_granted_rights.rights_text) }}"

- name: Install the public keys
  raftpi_file:
    content: "{{ raftpi_trust.trusted_text }}"
    dest: /etc/raftpi/trusted.toml
  when: raftpi_trust.trusted_files != []
  register: raftpi_trusted_file

# The other settings in it change only when it is the board's turn.
- name: Read raftpi.toml
  ansible.builtin.slurp:
    src: /etc/raftpi/raftpi.toml
  when: raftpi_trust.compares_members
  register: raftpi_settings_read

- name: Update the members in raftpi.toml
  ansible.builtin.copy:
    content: "{{ raftpi_text_with_members }}"
    dest: /etc/raftpi/raftpi.toml
    owner: root
    group: root
    mode: "0644"
    # Exit codes 11 to 17 concern keys and data, which later tasks may still replace.
    validate: sh -c 'sync "$0"; /usr/local/bin/raftpi node --config "$0" --check; case $? in 0|1[1-7]) ;; *) exit 1;; esac' %s
  vars:
    raftpi_present_text: "{{ raftpi_settings_read.content | b64decode }}"
    raftpi_text_with_members: "{{ raftpi_present_text | raftpi_with_members(raftpi_trust.members_text) }}"
  when: raftpi_trust.compares_members and raftpi_text_with_members != raftpi_present_text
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
    raftpi_has_new_files: "{{ raftpi_trusted_file is changed or raftpi_members_file is changed or raftpi_written_rights is changed }}"
  changed_when: raftpi_has_new_files
  when: raftpi_trust.may_reload and (raftpi_has_new_files or raftpi_trust.has_missed_reload)
