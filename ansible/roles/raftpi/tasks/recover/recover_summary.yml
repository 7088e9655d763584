---
- name: Write all changes to the SD card
  ansible.builtin.import_tasks: install/sync.yml

- name: Print what is left to do
  ansible.builtin.debug:
    msg: >-
      The cluster works without {{ raftpi_missing_names | join(' and ') }}. Does a lost board work again, or have a new SD card?
      Switch it on, delete the others from the inventory, and run `make boards` (or the playbook add.yml)
  vars:
    raftpi_non_members: "{{ raftpi_members | rejectattr('id', 'in', raftpi_cluster.members | map(attribute='id')) }}"
    raftpi_missing_names: "{{ raftpi_non_members | rejectattr('host', 'in', ansible_play_hosts) | map(attribute='name') | list }}"
  when: raftpi_missing_names != [] and not ansible_check_mode
  run_once: true
