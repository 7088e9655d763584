---
# For a cluster that has lost most of its boards for good: shows what the others hold. With the names
# of the lost ones, it makes a new cluster from the best data, and the others join it.
#   ansible-playbook recover.yml [-e raftpi_lost=pi2,pi3] [-e raftpi_before_failed_entry=true] [--check]
- name: Recover a cluster without a quorum
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" } # see site.yml
  become: true
  tasks:
    - name: Make a new cluster from the best data
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: recover/recover

    - name: Let the other boards join it
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: members/add_voters
      vars:
        raftpi_verb: add
        raftpi_only_board: ""

    - name: Print what is left to do
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: recover/recover_summary
