---
# The playbook never restarts a board: several at once could be a majority.
- name: Delete the old private key of the strip
  ansible.builtin.file:
    path: /etc/raftpi/strip.old.key
    state: absent

# The speed of SPI follows the core clock, except on a Pi 5. [pi0] includes the Zero 2 W. These
# lines also work with firmware that does not know core_freq_fixed=1.
- name: Turn on SPI, and fix the core clock unless the user has set it
  ansible.builtin.blockinfile:
    path: "{{ raftpi_survey.boot_config }}"
    marker: "# {mark} raftpi's strip"
    block: |
      [all]
      dtparam=spi=on
      {% if not raftpi_survey.strip.has_own_clock %}
      [pi0]
      core_freq=250
      [pi3]
      core_freq=250
      [pi4]
      core_freq=500
      core_freq_min=500
      [all]
      {% endif %}
  when: raftpi_survey.boot_config != ""
  register: raftpi_strip_boot_config

- name: Note that the strip needs a restart of the board
  ansible.builtin.copy:
    content: ""
    dest: "{{ raftpi_strip_restart_note }}"
    mode: "0644"
  when: raftpi_strip_boot_config is changed # noqa: no-handler

- name: Find out whether that restart is still to come
  ansible.builtin.stat:
    path: "{{ raftpi_strip_restart_note }}"
  register: raftpi_strip_note

# The summary reports a failure.
- name: Start the strip, or let it start with the board
  ansible.builtin.systemd_service:
    name: raftpi-strip
    enabled: true
    state: "{{ omit if raftpi_strip_note.stat.exists else 'started' }}"
  failed_when: false

- name: Print that the core clock was left alone
  ansible.builtin.debug:
    msg: >-
      Your own lines in {{ raftpi_survey.boot_config }} set the core clock, so the playbook does not. The strip needs a
      fixed one: `sudo raftpi doctor` checks this.
  when: raftpi_survey.strip.has_own_clock
