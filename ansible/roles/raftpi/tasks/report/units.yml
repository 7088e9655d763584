---
# End the run on this board with the units that install/apply_units.yml could not start or stop.
- name: Get the reason from the journal
  ansible.builtin.command: journalctl --unit {{ item.item.name }} --lines 12 --output cat --no-pager
  loop: "{{ raftpi_corrected_units.results | select('failed') | list }}"
  loop_control:
    label: "{{ item.item.name }}"
  register: raftpi_unit_journals
  changed_when: false
  check_mode: false

- name: Start and stop units
  ansible.builtin.fail:
    msg: "{{ raftpi_unit_journals.results | raftpi_unit_failures }}"
