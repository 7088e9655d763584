---
# Installs, configures and starts raftpi on every board of the group raftpi. You can run this again
# at any time, also after it was interrupted: it changes only what differs from the inventory.
#
#   ansible-playbook site.yml                   (in this directory, with inventory.yml)
#   ansible-playbook site.yml --check --diff    (shows what would change)
- name: Prepare all boards, and start new ones
  hosts: raftpi
  gather_facts: false
  # RES_OPTIONS is that of raftpi.service. Without PYTHONSAFEPATH, Ansible's modules would import files
  # of the login directory, as root.
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" }
  become: true
  roles:
    - role: raftpi

# Only for add.yml and replace.yml. Afterwards all boards count for a majority, so that the others can be
# changed.
- name: Give boards their vote
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" }
  become: true
  tasks:
    - name: Give boards their vote
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: members/add_voters
      when: raftpi_verb | default("") != ""

- name: Change one board at a time, the leader last
  hosts: "{{ groups['raftpi'] | raftpi_update_order(hostvars | default({})) }}"
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" }
  become: true
  serial: 1
  tasks:
    - name: Change the board if it differs from the inventory
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: restart/rolling_update
      when: raftpi_changes | default([]) != []

- name: Finish, and print the result
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" }
  become: true
  tasks:
    # The same task in survey/survey.yml has ended only the first play.
    - name: End the check of a board without raftpi
      ansible.builtin.meta: end_host
      when: ansible_check_mode and not raftpi_survey.is_installed

    - name: Drop old keys and releases
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: install/clean_up

    - name: Set up your own services
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: services/own_services
      when: raftpi_one_board | default({}) is truthy or raftpi_own_tasks | default('') is truthy or raftpi_survey.has_entries

    - name: Write all changes to the SD card
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: install/sync

    - name: Print the result
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: report/summary

    - name: Print which boards are done, if not all are
      ansible.builtin.debug:
        msg: "The inventory was applied to {{ ansible_play_hosts | join(', ') }}"
      when: ansible_play_hosts != ansible_play_hosts_all and inventory_hostname == ansible_play_hosts[0] and not ansible_check_mode

    - name: Delete what a restore has left
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: recover/end_restore
      when: raftpi_survey | raftpi_is_marked and ansible_play_hosts | length == ansible_play_hosts_all | length

    # `make boards` skips this tag, because it prints the verdict itself.
    - name: Print the health of the cluster
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: report/verdict
      tags: raftpi_verdict
