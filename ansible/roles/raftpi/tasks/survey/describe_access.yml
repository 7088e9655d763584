---
# For `make boards` (installer/record/removals.py). This also works if a board has no id or does not answer.
- name: Describe the keys, tokens and people of the inventory
  ansible.builtin.set_fact:
    raftpi_access_description:
      host: "{{ inventory_hostname }}"
      entries: "{{ raftpi_listed_clients + (raftpi_listed_clients | raftpi_wanted_rights(raftpi_tokens_text)).tokens }}"
      people: "{{ raftpi_people }}"
