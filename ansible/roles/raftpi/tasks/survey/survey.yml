---
- name: Collect information about the board
  ansible.builtin.script:
    cmd: >-
      survey.py {{ raftpi_release }} {{ raftpi_status_timeout_s | quote }} {{ 'web' if raftpi_web | bool else '' }} {{ 'lamp' if raftpi_lamp | bool else '' }}
      {{ 'lgpio' if raftpi_lamp | bool and raftpi_pin_factory == 'lgpio' else '' }}
    executable: /usr/bin/python3 -I
  register: raftpi_survey_run
  changed_when: false
  check_mode: false

- name: Save the information
  ansible.builtin.set_fact:
    raftpi_survey: "{{ (raftpi_survey_run.stdout_lines | last | from_json).survey }}"
    raftpi_initial_status: "{{ (raftpi_survey_run.stdout_lines | last | from_json).status }}"
    raftpi_is_survey_valid: true

# The summary repeats this, but a timing that is too fast may end the run before it.
- name: Warn of a timing that is too fast for Wi-Fi
  ansible.builtin.debug:
    msg: "WARNING: {{ raftpi_wifi_warning }}"
  when: raftpi_wifi_warning != ""

# remove.yml has no release, and installs nothing.
- name: Check that a new board keeps its data on a disk
  ansible.builtin.include_tasks: check/data_medium.yml
  when: raftpi_release != 'none' and not raftpi_survey.has_data and not raftpi_allow_data_in_memory | bool

- name: Save the public keys of the board
  ansible.builtin.set_fact:
    raftpi_node_public: "{{ raftpi_survey.next_node_key or raftpi_survey.node_key }}"
    raftpi_client_public: "{{ raftpi_survey.next_client_key or raftpi_survey.client_key }}"
    # "" stands for a key that this run will create.
    raftpi_strip_keys: "{{ (raftpi_survey.strip.public_keys or ['']) if raftpi_has_strip and not raftpi_insecure_network | bool else [] }}"

- name: Print what a run without --check would install
  ansible.builtin.debug:
    msg: >-
      raftpi is not installed on {{ inventory_hostname }} yet. A run without --check installs {{ raftpi_release }},
      creates keys and starts it. Missing packages: {{ raftpi_survey.missing_packages | join(', ') or 'none' }}.
  changed_when: true
  when: ansible_check_mode and not raftpi_survey.is_installed

# Further checks would need the users, directories and commands of an installed board.
- name: End the check of a board without raftpi
  ansible.builtin.meta: end_host
  when: ansible_check_mode and not raftpi_survey.is_installed
