---
# Private keys are created on the board and never leave it. Only public keys are printed.
- name: Create the key of the node
  ansible.builtin.command: "{{ raftpi_new_command }} keys new /etc/raftpi/keys/node.key --owner raftpi:raftpi --json"
  register: raftpi_new_node_key
  changed_when: (raftpi_new_node_key.stdout | from_json).created
  when: raftpi_survey.node_key == ""

- name: Create the key for users on the board
  ansible.builtin.command: "{{ raftpi_new_command }} keys new /etc/raftpi/client.key --owner root:raftpi --mode 0640 --json"
  register: raftpi_new_client_key
  changed_when: (raftpi_new_client_key.stdout | from_json).created
  when: raftpi_survey.client_key == ""

- name: Save the new public key of the node
  ansible.builtin.set_fact:
    raftpi_node_public: "{{ (raftpi_new_node_key.stdout | from_json).public }}"
  when: raftpi_new_node_key.stdout is defined

- name: Save the new public key for users
  ansible.builtin.set_fact:
    raftpi_client_public: "{{ (raftpi_new_client_key.stdout | from_json).public }}"
  when: raftpi_new_client_key.stdout is defined

- name: Create the next keys
  ansible.builtin.include_tasks: access/create_next_keys.yml
  when: raftpi_gets_new_keys
