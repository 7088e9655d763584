---
- name: Get the status of the cluster
  raftpi_shell: { cmd: "{{ raftpi_status_command }}" }
  register: raftpi_last_status
  check_mode: false
  changed_when: false
  failed_when: false
  when: >-
    not raftpi_is_survey_valid | default(false) or raftpi_verb != ""
    or not (raftpi_initial_status.stdout | raftpi_health(raftpi_own_member.id)).is_in_order

- name: Keep the first status if nothing was restarted
  ansible.builtin.set_fact:
    raftpi_status: "{{ raftpi_initial_status if raftpi_last_status is skipped else raftpi_last_status }}"

- name: Get the state of the LED service
  raftpi_shell: { cmd: "systemctl show --property ActiveState,NRestarts raftpi-led" }
  register: raftpi_lamp_state
  changed_when: false
  check_mode: false
  when: raftpi_lamp | bool

- name: Evaluate the status of the board
  ansible.builtin.set_fact:
    raftpi_health: "{{ raftpi_status.stdout | raftpi_health(raftpi_own_member.id, raftpi_lamp_error) }}"
  vars:
    raftpi_lamp_error: "{{ raftpi_lamp_state.stdout | default('') | raftpi_lamp_error(raftpi_lamp_restart_count | default('0')) }}"
  when: not ansible_check_mode or raftpi_survey.is_installed | default(true)

- name: Print the state of all boards
  ansible.builtin.debug:
    msg: "{{ raftpi_shown_members | default(raftpi_members) | raftpi_summary(hostvars, raftpi_unlisted_members if raftpi_known_nodes.members else []) }}"
  run_once: true

- name: Print the state of the strip
  ansible.builtin.include_tasks: report/strip.yml
  when: raftpi_has_strip

- name: Warn of a timing that is too fast or has no effect
  ansible.builtin.debug:
    msg: "WARNING: {{ raftpi_timing_warnings | select | join('. ') }}"
  vars:
    raftpi_timing_warnings:
      - "{{ raftpi_wifi_warning }}"
      - "{{ raftpi_status.stdout | raftpi_stored_timing_warning(raftpi_wanted_timing, raftpi_own_member.id) }}"
  when: raftpi_survey is defined and not ansible_check_mode and raftpi_timing_warnings is any

- name: Warn again of a static address that does not fit the network
  ansible.builtin.debug:
    msg: "{{ raftpi_address_plan.warnings | map('regex_replace', '^', 'WARNING: ') | list }}"
  when: raftpi_address_plan.warnings | default([]) != []

- name: Fail if a board is not healthy
  ansible.builtin.assert:
    that: raftpi_health.is_in_order
    fail_msg: "{{ inventory_hostname }} {{ raftpi_health.state }}: {{ raftpi_health.remedy }}"
    quiet: true
  when: not ansible_check_mode

- name: Fail if rights of the inventory are missing
  ansible.builtin.assert:
    that: raftpi_granted_rights.withheld == []
    fail_msg: >-
      Not installed, or only with the rights that it had before: {{ raftpi_granted_rights.withheld | join(', ') }}. For new rights and
      origins, all members must be reachable. Run the playbook again when they are, without --limit
    quiet: true
  when: raftpi_granted_rights is defined and not ansible_check_mode

- name: Fail if the strip does not run
  ansible.builtin.assert:
    that: raftpi_strip_state.stdout in ['active', 'waiting']
    fail_msg: "The strip on {{ inventory_hostname }} {{ raftpi_strip_failure }}"
    quiet: true
  when: raftpi_strip_state is defined and raftpi_survey is defined and not ansible_check_mode
