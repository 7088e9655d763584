---
# For `make boards` (installer/state.py): what a board has, and what the inventory wants of it. This
# changes nothing, and also works with an inventory that is just enough to log in.
- name: Collect information about the board
  ansible.builtin.script:
    cmd: survey.py none
    executable: /usr/bin/python3
  register: raftpi_survey_run
  changed_when: false

- name: Get the status of the cluster, and read the files that the survey does not return whole
  ansible.builtin.shell: |
    echo "status=$({{ raftpi_status_command | split | map('quote') | join(' ') }} | base64 -w 0)"
    {% if with_verdict | default(false) %}
    echo "verdict=$(/usr/local/bin/raftpi status --check | base64 -w 0)"
    {% endif %}
    echo "watchdog=$(base64 -w 0 /etc/systemd/system.conf.d/raftpi.conf)"
    for name in inventory.json trusted.toml rights.toml web-tokens.toml; do
      echo "$name=$(base64 -w 0 "/etc/raftpi/$name")"
    done
  register: raftpi_texts
  changed_when: false
  tags: [skip_ansible_lint] # a command that fails gives an empty text

- name: Describe the board
  ansible.builtin.set_fact:
    raftpi_description:
      host: "{{ inventory_hostname }}"
      survey: "{{ raftpi_survey_run.stdout_lines | last | from_json | raftpi_without_strips }}"
      texts: "{{ raftpi_texts.stdout_lines }}"
      wanted:
        id: "{{ raftpi_id | default(0) | int }}"
        name: "{{ raftpi_name | default(inventory_hostname, true) | string }}"
        release: "{{ raftpi_release if raftpi_wheel else '' }}"
        settings: "{{ raftpi_given_settings }}"
        is_insecure: "{{ raftpi_insecure_network | bool }}"
        clients: "{{ raftpi_listed_clients }}"
        tokens_path: "{{ raftpi_tokens_path or raftpi_web_tokens if raftpi_has_token_file else '' }}"
        tokens: >-
          {{ (raftpi_listed_clients | raftpi_wanted_rights(lookup('ansible.builtin.file', raftpi_tokens_path)
          if raftpi_has_token_file and raftpi_tokens_path else '')).tokens }}
  vars:
    raftpi_tokens_path: "{{ query('ansible.builtin.first_found', files=[raftpi_web_tokens], skip=true) | first | default('') }}"
