---
- name: Compare the keys and tokens of the inventory with those of the boards
  ansible.builtin.set_fact:
    raftpi_access: "{{ hostvars | raftpi_access_check(raftpi_run) }}"

- name: Check that the rights can be installed
  ansible.builtin.assert:
    that: raftpi_access.errors == []
    fail_msg: "Nothing was installed. {{ raftpi_access.errors | join('. ') }}"
    quiet: true

- name: Print who loses access
  ansible.builtin.debug:
    msg: "Not in the inventory, and so deleted: {{ raftpi_access.lost | join(', ') }}"
  when: raftpi_access.lost != []
