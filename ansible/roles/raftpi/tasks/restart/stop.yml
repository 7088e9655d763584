---
- name: Find an address at which this computer reaches the board
  ansible.builtin.import_tasks: survey/find_usable_address.yml

# A leader transfers leadership first. The LED service and the strip continue, and show red while
# raftpi is stopped.
- name: Stop raftpi
  ansible.builtin.systemd_service:
    name: raftpi
    state: stopped

- name: Print how to start it again
  ansible.builtin.debug:
    msg: >-
      raftpi is stopped on {{ ansible_play_hosts | join(', ') }}, and the LEDs are red. To start it again, run
      `make boards-start` or restart the board.
  run_once: true
