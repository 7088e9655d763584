---
# It is changed later, one board at a time.
- name: Compare the static address with the current settings
  when: raftpi_static_address | default("", true) != "" and raftpi_survey.has_network_manager
  block:
    - name: Select the network interface
      ansible.builtin.set_fact:
        raftpi_own_interface: >-
          {{ raftpi_survey.interfaces | raftpi_interface(raftpi_interface, raftpi_static_address, ansible_host | default('')) }}

    - name: Determine the new settings
      ansible.builtin.set_fact:
        raftpi_nmcli_arguments: >-
          {{ raftpi_own_interface | raftpi_nmcli_arguments(raftpi_static_address, raftpi_gateway, raftpi_dns | raftpi_list,
          [ansible_host | default('')] + raftpi_listen_addresses) }}
      vars:
        raftpi_listen_addresses: >-
          {{ raftpi_survey.settings.member | default([]) | selectattr('id', 'equalto', raftpi_own_member.id)
          | map(attribute='peer') | map('urlsplit', 'hostname') | list }}

    - name: Let a static address that is already set survive a boot
      ansible.builtin.import_tasks: keep_static_address.yml
      when: raftpi_nmcli_arguments == []

# [all] ends a conditional section before these lines. Installed boards have this marker, so it must
# not change.
- name: Make the LED red from power-on
  ansible.builtin.blockinfile:
    path: "{{ raftpi_survey.boot_config }}"
    marker: "# {mark} raftpi's lamp"
    state: "{{ 'present' if raftpi_boot_lamp | bool else 'absent' }}"
    block: "{{ raftpi_boot_lines }}"
  vars:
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
