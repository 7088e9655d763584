---
- name: Write all changes to the SD card
  ansible.builtin.import_tasks: install/sync.yml

# All at the same time, because a new cluster is created when all its first members run.
- name: Install the settings on a new board and start it
  when: raftpi_is_new and raftpi_changes != []
  block:
    - name: Install the settings on a new board and start it
      ansible.builtin.include_tasks: restart/switch_release.yml
  rescue:
    - name: Get the reason from the journal
      ansible.builtin.command: journalctl --unit raftpi --unit raftpi-led --unit raftpi-web --lines 12 --output cat --no-pager
      register: raftpi_journal
      changed_when: false

    - name: Print why the board does not start
      ansible.builtin.fail:
        msg:
          - "{{ inventory_hostname }} does not start: {{ ansible_failed_result.msg | default('see the journal') }}"
          - "End of its journal:"
          - "{{ raftpi_journal.stdout_lines }}"
          - Repair the cause, then run the playbook again.

# A board with data starts as it is, so that the cluster works before anything is changed. If its
# address or key has changed, it would wait for the old one, and starts with its change instead.
- name: Start the board
  when:
    - not raftpi_is_new and raftpi_survey.units['raftpi.service'].ActiveState != 'active' and not raftpi_awaits_rejoin
    - not (raftpi_has_new_identity and raftpi_changes != [])
  block:
    - name: Start raftpi
      ansible.builtin.systemd_service:
        name: raftpi
        enabled: true
        state: started
      timeout: "{{ raftpi_ready_timeout_s | int }}"
      register: raftpi_start_result
      # The changes below may repair it. Otherwise the summary fails.
      ignore_errors: true

    - name: Print what happens next
      ansible.builtin.debug:
        msg: >-
          raftpi does not start on {{ inventory_hostname }} with its present release and settings.
          {{ 'It gets those of the inventory next.' if raftpi_changes else raftpi_start_result.msg | default('') }}
      when: raftpi_start_result is failed

- name: Start, enable and stop units
  ansible.builtin.import_tasks: install/apply_units.yml
  vars:
    raftpi_units_now: "{{ raftpi_unit_differences | raftpi_units_before_changes(raftpi_changes, raftpi_awaits_rejoin) }}"

- name: Note that a new board is complete
  ansible.builtin.set_fact:
    raftpi_changes: []
  when: raftpi_is_new

- name: Delete the strip that the inventory has turned off
  ansible.builtin.include_tasks: uninstall/delete_strip.yml
  when: not raftpi_strip | bool and raftpi_survey.strip.has_user

- name: Check the ports of the boards that join
  ansible.builtin.include_tasks: check/ports.yml
  vars:
    raftpi_joining_ports: >-
      {{ raftpi_members | selectattr('host', 'in', ansible_play_hosts) | raftpi_joining_ports(hostvars, raftpi_known_nodes.members if raftpi_verb else []) }}
  when: not ansible_check_mode and ansible_play_hosts | length > 1 and raftpi_joining_ports != []

- name: Wait until the board works
  ansible.builtin.import_tasks: restart/wait_for_leader.yml
  when: raftpi_is_new or raftpi_start_result is changed # noqa: no-handler
