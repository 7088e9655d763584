---
# For the tests: render the templates of the role for all hosts of an inventory, on this computer.
- name: Render the templates
  hosts: raftpi
  gather_facts: false
  connection: local
  become: false
  tasks:
    - name: Check the inventory
      ansible.builtin.include_role:
        name: "{{ role_directory }}"
        tasks_from: check/inventory
        public: true

    - name: Set public keys as if the boards had reported them
      ansible.builtin.set_fact:
        raftpi_node_public: "{{ ('n' ~ raftpi_own_member.id) * 20 }}"
        raftpi_client_public: "{{ ('c' ~ raftpi_own_member.id) * 20 }}"

    - name: Render
      ansible.builtin.template:
        src: "{{ role_directory }}/templates/{{ item }}.j2"
        dest: "{{ directory }}/{{ inventory_hostname }}-{{ item }}"
        mode: "0644"
      loop: [raftpi.toml, lamp.conf, network.conf, watchdog.conf]
      when: wanted is undefined or (inventory_hostname ~ '-' ~ item) in wanted
