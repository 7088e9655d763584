---
# The next keys lie beside the present ones. The board uses them when it is its turn, and all others
# know them. If an earlier run has begun this, no further keys are created.
- name: Print that the board gets new keys
  ansible.builtin.debug:
    msg: "{{ inventory_hostname }} gets new keys"
  changed_when: ansible_check_mode

- name: Create the next keys
  ansible.builtin.command: "{{ raftpi_new_command }} keys new --next {{ item }} --json"
  loop: "{{ raftpi_key_files }}"
  register: raftpi_next_keys
  changed_when: (raftpi_next_keys.stdout | from_json).created

- name: Save the next public keys
  ansible.builtin.set_fact:
    raftpi_node_public: "{{ (raftpi_next_keys.results[0].stdout | from_json).public }}"
    raftpi_client_public: "{{ (raftpi_next_keys.results[1].stdout | from_json).public }}"
  when: not ansible_check_mode
