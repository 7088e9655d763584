---
- name: Find an address at which this computer reaches the board
  ansible.builtin.import_tasks: survey/find_usable_address.yml

- name: Read the SD cards
  ansible.builtin.import_tasks: survey/read_card.yml

- name: Check the releases of the boards
  ansible.builtin.import_tasks: check/versions.yml

# Such a board stays connected without its cable.
- name: Find the boards that use Wi-Fi
  ansible.builtin.shell: grep -qsx up /sys/class/net/*/wireless/../operstate
  register: raftpi_demo_wifi
  changed_when: false
  failed_when: false

- name: Run the steps
  ansible.builtin.include_tasks: report/demo_step.yml
  run_once: true
  # `boards` leave or return, and the user changes `cables`. Both name lists of raftpi_demo_roles.
  loop:
    - kind: normal
      title: "1. Normal"
      selects_boards: true
      expect: One LED is blue, and all others are green. Writes are confirmed.
    - kind: lost
      title: "2. One board disconnected"
      boards: lost
      action: pull
      expect: >-
        Without its cable, its LED blinks yellow, then red within {{ raftpi_demo_cut_off_s }} s. Of the others,
        one is blue and the rest are green. Writes continue.
    - kind: majority_lost
      title: "3. Quorum lost"
      boards: majority
      cables: rest_of_majority
      action: pull
      expect: >-
        No LED is blue any more after {{ raftpi_demo_election_s }} s at most, and all that have power blink red after
        {{ raftpi_demo_cut_off_s }} s at most. No write is confirmed.
    - kind: recovered
      title: "4. Recovery"
      boards: majority
      action: plug
      expect: >-
        At most {{ raftpi_demo_reconnect_s }} s after the boards are in the network again, one LED is blue and the rest
        are green. Writes continue, and no confirmed write is lost. A board with a higher priority then takes over.
    - kind: leader_lost
      title: "5. Leader disconnected"
      selects_boards: true
      boards: leader
      action: pull
      expect: >-
        Its LED is not blue any more after {{ raftpi_demo_election_s }} s at most. Another one blinks yellow, then is
        blue. Writes continue.
    - kind: leader_back
      title: "6. Old leader connected again"
      boards: leader
      action: plug
      expect: >-
        Its LED is green at most {{ raftpi_demo_reconnect_s }} s after it is in the network again. It leads again later
        only if it has a higher priority.
  loop_control:
    loop_var: raftpi_demo_step
    label: "{{ raftpi_demo_step.title }}"

- name: Fail if an expected effect was not seen
  ansible.builtin.fail:
    msg: "not seen: {{ raftpi_demo_missed | join('; ') }}"
  when: raftpi_demo_missed is defined
  run_once: true
