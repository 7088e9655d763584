---
# The user and the key of the strip. The service starts at the end of the run (install/start_strip.yml).
- name: Create the user of the strip
  ansible.builtin.command: systemd-sysusers /usr/lib/sysusers.d/raftpi-strip.conf
  changed_when: true
  when: not raftpi_survey.strip.has_user

- name: Create the key of the strip, or its next key
  ansible.builtin.command: >-
    {{ raftpi_new_command }} keys new /etc/raftpi/strip.key --json
    {{ '--next' if raftpi_survey.strip.public_keys else '--owner root:raftpi-strip --mode 0640' }}
  register: raftpi_new_strip_key
  changed_when: (raftpi_new_strip_key.stdout | from_json).created
  when: not raftpi_insecure_network | bool and (raftpi_gets_new_keys or not raftpi_survey.strip.public_keys)

- name: Save the public keys of the strip
  ansible.builtin.set_fact:
    raftpi_strip_keys: "{{ (raftpi_survey.strip.public_keys + [(raftpi_new_strip_key.stdout | from_json).public]) | unique }}"
  when: raftpi_new_strip_key.stdout is defined and not ansible_check_mode
