---
- name: Check that there is a wheel
  ansible.builtin.assert:
    that: raftpi_wheel != ""
    fail_msg: >-
      There is no wheel of raftpi in {{ (raftpi_repository ~ '/dist') | realpath }}. Run `make wheel`
      in {{ raftpi_repository | realpath }}, or set the path: -e raftpi_wheel=/path/raftpi-….whl
    quiet: true
  run_once: true

- name: Check the variables
  ansible.builtin.assert:
    that: raftpi_variable_errors == []
    fail_msg: "{{ raftpi_variable_errors | join('. ') }}"
    quiet: true
  vars:
    raftpi_variable_names: "{{ raftpi_defaults | difference(['raftpi_clients']) }}"
    raftpi_variable_values: >-
      {{ dict(raftpi_variable_names | zip(query('ansible.builtin.vars', *raftpi_variable_names)))
      | combine({'raftpi_clients': hostvars | raftpi_given_clients(inventory_hostname)}) }}
    raftpi_variable_errors: "{{ raftpi_variable_values | raftpi_variable_errors(raftpi_defaults) + ansible_inventory_sources | raftpi_octal_numbers }}"

- name: Report unknown variables
  ansible.builtin.include_tasks: report/mistakes.yml
  vars:
    raftpi_mistakes: "{{ _raftpi_inventory_names | default(hostvars[inventory_hostname]) | raftpi_unknown_variables(raftpi_defaults) }}"
  when: raftpi_mistakes != []

# These values are calculated once. Otherwise every use would read the wheel and the inventory
# again.
- name: Determine the release and the members
  ansible.builtin.set_fact:
    raftpi_release: "{{ raftpi_release }}"
    raftpi_members: "{{ raftpi_members }}"
    raftpi_own_member: "{{ raftpi_own_member }}"

# The filter raftpi_members has already checked ids, names and addresses.
- name: Check the inventory
  ansible.builtin.assert:
    that: inventory_hostname in (raftpi_members | map(attribute='host'))
    fail_msg: "{{ inventory_hostname }} must be in the group raftpi"
    quiet: true

- name: Check the timing
  ansible.builtin.assert:
    that: raftpi_timing in ['wired', 'wifi', 'slow']
    fail_msg: raftpi_timing must be wired, wifi or slow, not {{ raftpi_timing }}
    quiet: true

- name: Check that the status LED leaves the pins of SPI to the strip
  ansible.builtin.assert:
    that: raftpi_lamp_settings | raftpi_spi_pins == []
    fail_msg: >-
      The strip needs SPI, which takes GPIO 7 to 11. But raftpi_lamp_settings of {{ inventory_hostname }} has
      {{ raftpi_lamp_settings | raftpi_spi_pins | join(', ') }}. Use other pins for the status LED
    quiet: true
  when: raftpi_strip | bool

- name: Warn about an insecure network
  ansible.builtin.debug:
    msg: >-
      raftpi_insecure_network is true: NOTHING IS ENCRYPTED, and everyone in the network of the boards can
      read and change all data.
  when: raftpi_insecure_network | bool
  run_once: true
