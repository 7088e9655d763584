---
# raftpi_mistakes are sentences about parts of the inventory that have no effect.
- name: Stop for mistakes in the inventory
  ansible.builtin.fail:
    msg: "{{ raftpi_mistakes + ['Nothing was installed.'] }}"
  when: raftpi_strict | bool
  any_errors_fatal: true

- name: Warn of mistakes in the inventory
  ansible.builtin.debug:
    msg: "{{ raftpi_mistakes | map('regex_replace', '^', 'WARNING: ') | list }}"
