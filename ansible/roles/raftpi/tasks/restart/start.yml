---
- name: Find an address at which this computer reaches the board
  ansible.builtin.import_tasks: survey/find_usable_address.yml

- name: Start raftpi
  ansible.builtin.systemd_service:
    name: raftpi
    state: started

- name: Start the LED service
  ansible.builtin.systemd_service:
    name: raftpi-led
    state: started
  when: raftpi_lamp | bool

# The summary reports a failure.
- name: Start the strip
  ansible.builtin.systemd_service:
    name: raftpi-strip
    state: started
  failed_when: false
  when: raftpi_strip | bool

- name: Wait until the board works
  ansible.builtin.import_tasks: restart/wait_for_leader.yml
