---
- name: Look for the accounts of raftpi_people
  ansible.builtin.command: id -- {{ item | quote }}
  loop: "{{ raftpi_new_people }}"
  register: raftpi_accounts
  changed_when: false
  failed_when: false
  check_mode: false

- name: Report people without an account
  ansible.builtin.import_tasks: report/mistakes.yml
  vars:
    raftpi_mistakes:
      - >-
        raftpi_people: {{ inventory_hostname }} has no account for {{ raftpi_unknown_people | join(', ') }}. Correct the
        name in the inventory, or create the account there with `sudo adduser NAME`
  when: raftpi_unknown_people != []
