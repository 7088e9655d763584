---
- name: Get the current leader
  ansible.builtin.command: "{{ raftpi_status_command }}"
  register: raftpi_demo_status
  changed_when: false
  failed_when: false

- name: Select the boards for the first four steps
  ansible.builtin.set_fact:
    raftpi_demo_roles: "{{ raftpi_demo_status.stdout | raftpi_demo_roles(raftpi_members) }}"
    raftpi_demo_results: []
  run_once: true

- name: Run the first four steps
  ansible.builtin.include_tasks: demo_step.yml
  loop:
    - kind: normal
      title: "1. Normal"
      boards: []
      cables: []
      action: ""
      expect: >-
        One LED is blue ({{ raftpi_demo_roles.leader.name }} is the leader), all others are green. Writes are confirmed.
    - kind: lost
      title: "2. One board disconnected"
      boards: ["{{ raftpi_demo_roles.lost }}"]
      cables: ["{{ raftpi_demo_roles.lost }}"]
      action: pull
      expect: >-
        {{ raftpi_demo_roles.lost.name }} blinks yellow, then red within {{ raftpi_demo_cut_off_s }} s. The others
        do not change: one is blue, the rest are green. Writes continue.
    - kind: majority_lost
      title: "3. Majority disconnected"
      boards: "{{ raftpi_demo_roles.majority }}"
      # The first one is disconnected already.
      cables: "{{ raftpi_demo_roles.majority[1:] }}"
      action: pull
      expect: >-
        No LED is blue any more after {{ raftpi_demo_election_s }} s at most, and all blink red after
        {{ raftpi_demo_cut_off_s }} s at most. No write is confirmed.
    - kind: recovered
      title: "4. Recovery"
      boards: "{{ raftpi_demo_roles.majority }}"
      cables: "{{ raftpi_demo_roles.majority }}"
      action: plug
      expect: >-
        The LEDs blink yellow for a moment. At most {{ raftpi_demo_reconnect_s }} s after the network works again, one
        is blue and the rest are green. Writes continue, and no confirmed write is lost.
  loop_control:
    loop_var: raftpi_demo_step
    label: "{{ raftpi_demo_step.title }}"

- name: Get the new leader
  ansible.builtin.command: "{{ raftpi_status_command }}"
  register: raftpi_demo_status
  changed_when: false
  failed_when: false

- name: Select the boards for the last step
  ansible.builtin.set_fact:
    raftpi_demo_roles: "{{ raftpi_demo_status.stdout | raftpi_demo_roles(raftpi_members) }}"
  run_once: true

- name: Run the last step
  ansible.builtin.include_tasks: demo_step.yml
  loop:
    - kind: leader_lost
      title: "5. Leader disconnected"
      boards: ["{{ raftpi_demo_roles.leader }}"]
      cables: ["{{ raftpi_demo_roles.leader }}"]
      action: pull
      expect: >-
        {{ raftpi_demo_roles.leader.name }} is not blue any more after {{ raftpi_demo_election_s }} s at most, and blinks red
        after {{ raftpi_demo_cut_off_s }} s at most. Another board blinks yellow, then is blue. Writes continue.
    - kind: leader_back
      title: "6. Old leader connected again"
      boards: ["{{ raftpi_demo_roles.leader }}"]
      cables: ["{{ raftpi_demo_roles.leader }}"]
      action: plug
      expect: >-
        {{ raftpi_demo_roles.leader.name }} is green at most {{ raftpi_demo_reconnect_s }} s after its network works again: it is a
        follower and has caught up. The new leader stays blue.
  loop_control:
    loop_var: raftpi_demo_step
    label: "{{ raftpi_demo_step.title }}"

- name: Delete the directory of the script
  ansible.builtin.file:
    path: /run/raftpi-demo
    state: absent
  changed_when: false

- name: Print what was seen
  ansible.builtin.debug:
    msg: "{{ raftpi_demo_results | map(attribute='line') }}"
  run_once: true

- name: Fail if an expected effect was not seen
  ansible.builtin.assert:
    that: raftpi_demo_results | rejectattr('seen') | length == 0
    fail_msg: "not seen: {{ raftpi_demo_results | rejectattr('seen') | map(attribute='title') | join('; ') }}"
    quiet: true
  run_once: true
