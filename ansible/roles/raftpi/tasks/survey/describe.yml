---
# For `make boards` (installer/facts/state.py): what a board has, and what the inventory wants of it. This
# changes nothing, and also works with an inventory that is just enough to log in.
- name: Find an address at which this computer reaches the board
  ansible.builtin.import_tasks: survey/find_usable_address.yml

- name: Collect information about the board
  ansible.builtin.script:
    cmd: survey.py none {{ raftpi_status_timeout_s | quote }} texts
    executable: /usr/bin/python3 -I
  register: raftpi_survey_run
  changed_when: false

- name: Read the SD card
  ansible.builtin.import_tasks: survey/read_card.yml

- name: Get the health of the cluster
  ansible.builtin.command: /usr/local/bin/raftpi status --config /etc/raftpi/raftpi.toml --check
  register: raftpi_verdict
  changed_when: false
  failed_when: false
  when: with_verdict | default(false)

- name: Describe the board
  ansible.builtin.set_fact:
    raftpi_description:
      host: "{{ inventory_hostname }}"
      survey: "{{ raftpi_printed.survey | raftpi_without_strips }}"
      card: "{{ ([inventory_hostname] | raftpi_cards(hostvars))[inventory_hostname] | default({}) }}"
      texts: "{{ raftpi_printed.texts + ['verdict=' ~ raftpi_verdict.stdout | default('') | b64encode] }}"
      wanted:
        id: "{{ raftpi_id | default(0) | int }}"
        name: "{{ raftpi_name | default(inventory_hostname, true) | string }}"
        release: "{{ raftpi_release if raftpi_wheel else '' }}"
        settings: "{{ raftpi_given_settings }}"
        static_address: "{{ raftpi_static_address | default('', true) | string }}"
        has_own_tasks: "{{ raftpi_own_tasks is truthy }}"
        priority: "{{ raftpi_priority | default(0) | int }}"
        is_insecure: "{{ raftpi_insecure_network | bool }}"
        clients: "{{ raftpi_listed_clients }}"
        tokens_path: "{{ raftpi_tokens_path or raftpi_web_tokens if raftpi_has_token_file else '' }}"
        lacks_tokens: "{{ raftpi_lacks_tokens }}"
        tokens: >-
          {{ (raftpi_listed_clients | raftpi_wanted_rights(lookup('ansible.builtin.file', raftpi_tokens_path)
          if raftpi_has_token_file and raftpi_tokens_path else '')).tokens }}
  vars:
    raftpi_printed: "{{ raftpi_survey_run.stdout_lines | last | from_json }}"
    raftpi_tokens_path: "{{ query('ansible.builtin.first_found', files=[raftpi_web_tokens], skip=true) | first | default('') }}"
