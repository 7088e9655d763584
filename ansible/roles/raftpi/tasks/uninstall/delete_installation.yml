---
# Delete everything that this role installs. Debian packages and the network settings stay, because
# other programs may need them.
- name: Stop the services
  ansible.builtin.import_tasks: uninstall/disable_services.yml

- name: Delete the strip
  ansible.builtin.import_tasks: uninstall/delete_strip.yml

- name: Find the files of the units
  ansible.builtin.find:
    paths: /etc/systemd/system
    patterns: raftpi*
    file_type: any
  register: raftpi_unit_paths

- name: Make the LED independent of raftpi at power-on
  ansible.builtin.blockinfile:
    path: /boot/firmware/config.txt
    marker: "# {mark} raftpi's lamp"
    state: absent
  register: raftpi_boot_file
  failed_when: raftpi_boot_file is failed and raftpi_boot_file.rc | default(0) != 257 # 257: there is no such file

- name: Delete the program, its settings and its keys
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop: "{{ raftpi_unit_paths.files | map(attribute='path') | list + raftpi_installed_paths }}"
  register: raftpi_delete_result

- name: Let systemd forget the units
  ansible.builtin.systemd_service:
    daemon_reload: true
  when: raftpi_delete_result is changed # noqa: no-handler

- name: Delete the data
  ansible.builtin.file:
    path: /var/lib/raftpi
    state: absent
  when: raftpi_delete_data | bool

# The user raftpi stays as long as the data belongs to it.
- name: Delete the users
  ansible.builtin.user:
    name: "{{ item }}"
    state: absent
  loop: "{{ ['raftpi-led', 'raftpi-web'] + (['raftpi'] if raftpi_delete_data | bool else []) }}"

- name: Delete the group
  ansible.builtin.group:
    name: raftpi
    state: absent
  when: raftpi_delete_data | bool

- name: Write all changes to the SD card
  ansible.builtin.import_tasks: install/sync.yml

- name: Print what is left
  ansible.builtin.debug:
    msg: >-
      {{ 'raftpi would be' if ansible_check_mode else 'raftpi is' }} uninstalled on {{ inventory_hostname }}.
      {{ '' if raftpi_delete_data | bool else 'Its data stays in /var/lib/raftpi; -e raftpi_delete_data=true deletes it.' }}
      Restart the board{{ '' if raftpi_board == 'all' else ', then delete ' ~ inventory_hostname ~ ' from the inventory' }}
