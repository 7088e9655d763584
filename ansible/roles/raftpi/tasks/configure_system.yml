---
- name: Keep the Wi-Fi address reachable without the cable
  raftpi_file:
    content: "{{ lookup('ansible.builtin.file', 'sysctl.conf', rstrip=false) }}"
    dest: /etc/sysctl.d/60-raftpi.conf
  when: raftpi_tune_network | bool and raftpi_survey.has_network_manager
  notify: Apply the settings of the kernel

- name: Configure NetworkManager for disconnected cables, Wi-Fi and a missing router
  raftpi_file:
    content: "{{ lookup('ansible.builtin.template', 'network.conf.j2') }}"
    dest: /etc/NetworkManager/conf.d/raftpi.conf
  when: raftpi_tune_network | bool and raftpi_survey.has_network_manager
  notify:
    - Reload NetworkManager
    - Turn off Wi-Fi power save

- name: Retry Wi-Fi after a failed handshake
  ansible.builtin.import_tasks: start_timer.yml
  vars:
    raftpi_timer_unit: raftpi-wifi.timer
  when: raftpi_tune_network | bool and raftpi_survey.has_network_manager and raftpi_survey.wireless != []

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

- name: Configure the hardware watchdog
  raftpi_file:
    content: "{{ lookup('ansible.builtin.template', 'watchdog.conf.j2') }}"
    dest: /etc/systemd/system.conf.d/raftpi.conf
  when: raftpi_sets_watchdog and raftpi_survey.has_watchdog
  notify: Start the hardware watchdog

- name: Leave the hardware watchdog to the system
  ansible.builtin.file:
    path: /etc/systemd/system.conf.d/raftpi.conf
    state: absent
  when: not raftpi_sets_watchdog
  notify: Start the hardware watchdog

# The name must come after 40-rpi-volatile-storage.conf of Raspberry Pi OS.
- name: Keep the journal on the SD card
  raftpi_file:
    content: |
      [Journal]
      Storage=persistent
      SystemMaxUse=50M
    dest: /etc/systemd/journald.conf.d/raftpi.conf
  when: raftpi_keep_journal | bool
  notify: Move the journal

- name: Leave the place of the journal to the system
  ansible.builtin.file:
    path: /etc/systemd/journald.conf.d/raftpi.conf
    state: absent
  when: not raftpi_keep_journal | bool
  notify: Move the journal

# [all] ends a conditional section before these lines. Installed boards have this marker, so it must
# not change.
- name: Make the LED red from power-on
  ansible.builtin.blockinfile:
    path: "{{ raftpi_survey.boot_config }}"
    marker: "# {mark} raftpi's lamp"
    state: "{{ 'present' if raftpi_boot_lamp | bool else 'absent' }}"
    block: |
      [all]
      gpio={{ raftpi_lamp_settings.red | default(17) }}=op,{{ 'dl' if raftpi_is_common_anode else 'dh' }}
      gpio={{ raftpi_lamp_settings.green | default(27) }},{{ raftpi_lamp_settings.blue | default(22) }}=op,{{ 'dh' if raftpi_is_common_anode else 'dl' }}
  vars:
    raftpi_is_common_anode: "{{ raftpi_lamp_settings.common | default('cathode') == 'anode' }}"
  when: raftpi_survey.boot_config != ""

# avahi reads the file at once. Then `raftpi discover` finds the board.
- name: Announce the board in the network
  raftpi_file:
    content: "{{ lookup('ansible.builtin.template', 'avahi.service.j2') }}"
    dest: /etc/avahi/services/raftpi.service
  when: raftpi_survey.has_avahi
