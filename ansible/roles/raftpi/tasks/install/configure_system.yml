---
- name: Let a static address that is already set survive a boot
  ansible.builtin.import_tasks: install/keep_static_address.yml
  when: raftpi_nmcli_arguments is defined and raftpi_nmcli_arguments == []

# [all] ends a conditional section before these lines. Installed boards have this marker, so it must
# not change.
- name: Make the LED red from power-on
  ansible.builtin.blockinfile:
    path: "{{ raftpi_survey.boot_config }}"
    marker: "# {mark} raftpi's lamp"
    state: "{{ 'present' if raftpi_boot_lamp | bool else 'absent' }}"
    block: "{{ raftpi_boot_lines }}"
  vars:
    ansible_remote_tmp: /var/tmp # as in access/publish_members.yml
    raftpi_boot_lines: |
      [all]
      gpio={{ raftpi_lamp_settings.red | default(17) }}=op,{{ 'dl' if raftpi_is_common_anode else 'dh' }}
      gpio={{ raftpi_lamp_settings.green | default(27) }},{{ raftpi_lamp_settings.blue | default(22) }}=op,{{ 'dh' if raftpi_is_common_anode else 'dl' }}
    raftpi_is_common_anode: "{{ raftpi_lamp_settings.common | default('cathode') == 'anode' }}"
  when:
    - raftpi_survey.boot_config != ""
    - >-
      (raftpi_boot_lines ~ "# END raftpi's lamp") not in raftpi_survey.boot_text if raftpi_boot_lamp | bool
      else "raftpi's lamp" in raftpi_survey.boot_text
