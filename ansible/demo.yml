---
# The failover demo: it tells the user which network cables to disconnect (on Wi-Fi: the power), and
# what the LEDs must show. Meanwhile a board that stays connected writes, and reports what it sees.
#
#   ansible-playbook demo.yml
#
# With a program that switches the cables, the demo asks no questions:
#
#   ansible-playbook demo.yml -e "raftpi_cable_command='boards {action} {id}'"
- name: Demonstrate what happens when cables are disconnected
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" } # see site.yml
  become: true
  tasks:
    - name: Run the failover demo
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: report/demo
