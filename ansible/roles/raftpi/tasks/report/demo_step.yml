---
# One step of the failover demo. The watching board always stays connected.
- name: Explain the step
  ansible.builtin.pause:
    prompt: |-
      {{ raftpi_demo_step.title }}: {{ raftpi_demo_step.expect }}
      Press Enter{{ ', and wait until this program prints NOW' if 'action' in raftpi_demo_step else '' }}
  when: raftpi_cable_command == ""

# After the pause, in which leadership may move.
- name: Select the boards
  when: raftpi_demo_step.selects_boards is defined
  block:
    - name: Get the leader
      ansible.builtin.command: "{{ raftpi_status_command }}"
      delegate_to: "{{ raftpi_demo_roles.watcher.host | default(inventory_hostname) }}"
      register: raftpi_demo_status
      changed_when: false
      failed_when: false

    - name: Select the board that watches
      ansible.builtin.set_fact:
        raftpi_demo_roles: "{{ raftpi_demo_status.stdout | raftpi_demo_roles(raftpi_members) }}"

    - name: Copy the script
      ansible.builtin.copy:
        src: "{{ item }}"
        dest: /run/raftpi-demo/
        mode: "0600"
        directory_mode: "0700"
      loop: [demo_watch.py, "{{ raftpi_repository }}/raftpi/demo/observer.py"]
      loop_control:
        label: "{{ item | basename }}"
      delegate_to: "{{ raftpi_demo_roles.watcher.host }}"
      changed_when: false

- name: Start to watch
  ansible.builtin.command:
    argv: >-
      {{ ['/usr/bin/python3', '-P', '-s', '-B', 'demo_watch.py', raftpi_demo_step.kind, 'result.json']
      + raftpi_demo_boards | map(attribute='name') | list + ['--timeout=' ~ raftpi_show_timeout_s] }}
    chdir: /run/raftpi-demo
  environment:
    PYTHONPATH: /run/raftpi-demo:/opt/raftpi/current
  delegate_to: "{{ raftpi_demo_roles.watcher.host }}"
  changed_when: false

- name: Your turn
  ansible.builtin.debug:
    msg: "NOW {{ raftpi_demo_cables | raftpi_demo_request(raftpi_demo_step.action, hostvars) }}, within {{ raftpi_show_timeout_s }} s"
  when: raftpi_demo_cables != [] and raftpi_cable_command == ""

- name: Change the cable with the command
  ansible.builtin.command: >-
    {{ raftpi_cable_command | replace('{action}', raftpi_demo_step.action) | replace('{name}', item.name)
    | replace('{id}', item.id | string) }}
  loop: "{{ raftpi_demo_cables }}"
  loop_control:
    label: "{{ item.name }}"
  when: raftpi_cable_command != ""
  delegate_to: localhost
  become: false
  changed_when: false

- name: Watch
  ansible.builtin.command:
    cmd: flock result.json cat result.json
    chdir: /run/raftpi-demo
  register: raftpi_demo_result
  delegate_to: "{{ raftpi_demo_roles.watcher.host }}"
  changed_when: false
  failed_when: not raftpi_demo_result.stdout.startswith('{')

- name: Step {{ raftpi_demo_step.title }}
  ansible.builtin.debug:
    msg: "{{ (raftpi_demo_result.stdout | from_json).lines | join(' ') }}"

- name: Remember that the effect was not seen
  ansible.builtin.set_fact:
    raftpi_demo_missed: "{{ raftpi_demo_missed | default([]) + [raftpi_demo_step.title] }}"
  when: not (raftpi_demo_result.stdout | from_json).seen
