---
# One step of the failover demo. The watching board always stays connected.
- name: Explain the step
  ansible.builtin.pause:
    prompt: |

      {{ raftpi_demo_step.title }}
      {% if raftpi_demo_step.action %}You will {{ raftpi_demo_cable_verb }} the cable of {{ raftpi_demo_cable_names }}, but wait until this program prints NOW.
      {% endif %}
      Watch the LEDs: {{ raftpi_demo_step.expect }}
      Press Enter when you are ready
  when: raftpi_cable_command == ""
  run_once: true

- name: Start to watch
  delegate_to: "{{ raftpi_demo_roles.watcher.host }}"
  run_once: true
  block:
    - name: Create the directory of the script
      ansible.builtin.file:
        path: /run/raftpi-demo
        state: directory
        owner: root
        group: root
        mode: "0700"
      changed_when: false

    - name: Copy the script
      ansible.builtin.copy:
        src: demo_watch.py
        dest: /run/raftpi-demo/watch.py
        owner: root
        group: root
        mode: "0600"
      changed_when: false

    - name: Delete the file of the previous step
      ansible.builtin.file:
        path: /run/raftpi-demo/ready
        state: absent
      changed_when: false

    - name: Run the script
      ansible.builtin.command:
        argv:
          - /usr/bin/python3
          - /run/raftpi-demo/watch.py
          - "{{ raftpi_demo_step.kind }}"
          - /run/raftpi-demo/ready
          - --boards={{ raftpi_demo_step.boards | map(attribute='id') | join(',') }}
          - --timeout={{ raftpi_show_timeout_s }}
      async: "{{ raftpi_show_timeout_s | int + 60 }}"
      poll: 0
      changed_when: false
      register: raftpi_demo_watch_job

    - name: Wait until the script has seen the cluster
      ansible.builtin.wait_for:
        path: /run/raftpi-demo/ready
        timeout: 60
        sleep: 1

- name: Ask to change the cable
  ansible.builtin.debug:
    msg: "NOW {{ raftpi_demo_cable_verb }} the cable of {{ raftpi_demo_cable_names }}, within {{ raftpi_show_timeout_s }} s"
  when: raftpi_demo_step.action != "" and raftpi_cable_command == ""
  run_once: true

- name: Change the cable with the command
  ansible.builtin.command: >-
    {{ raftpi_cable_command | replace('{action}', raftpi_demo_step.action) | replace('{name}', raftpi_demo_cable.name)
    | replace('{id}', raftpi_demo_cable.id | string) }}
  loop: "{{ raftpi_demo_step.cables }}"
  loop_control:
    loop_var: raftpi_demo_cable
    label: "{{ raftpi_demo_cable.name }}"
  when: raftpi_demo_step.action != "" and raftpi_cable_command != ""
  delegate_to: localhost
  become: false
  run_once: true
  changed_when: false

- name: Wait until the script ends
  ansible.builtin.async_status:
    jid: "{{ raftpi_demo_watch_job.ansible_job_id }}"
  register: raftpi_demo_watch_result
  until: raftpi_demo_watch_result.finished
  delay: 1
  retries: "{{ raftpi_show_timeout_s | int + 60 }}"
  changed_when: false
  delegate_to: "{{ raftpi_demo_roles.watcher.host }}"
  run_once: true

- name: Print what was seen
  ansible.builtin.debug:
    msg: "{{ [raftpi_demo_step.title ~ ', seen from ' ~ raftpi_demo_roles.watcher.name] + (raftpi_demo_watch_result.stdout | from_json).lines }}"
  run_once: true

- name: Save the result for the summary
  ansible.builtin.set_fact:
    raftpi_demo_results: >-
      {{ raftpi_demo_results + [{'title': raftpi_demo_step.title, 'seen': (raftpi_demo_watch_result.stdout | from_json).seen,
      'line': raftpi_demo_step.title ~ ': ' ~ (raftpi_demo_watch_result.stdout | from_json).lines[0]}] }}
  run_once: true
