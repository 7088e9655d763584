---
# The service has stopped before. The user is deleted last: while it exists, the next run repeats this.
- name: Leave SPI and the core clock to the system
  ansible.builtin.blockinfile:
    path: /boot/firmware/config.txt
    marker: "# {mark} raftpi's strip"
    state: absent
  register: raftpi_boot_file
  failed_when: raftpi_boot_file is failed and raftpi_boot_file.rc | default(0) != 257 # 257: there is no such file

- name: Delete the files of the strip
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop: >-
    {{ raftpi_strip_system_files | map(attribute='dest') | list + [raftpi_strip_restart_note,
    '/etc/systemd/system/raftpi-strip.service', '/etc/raftpi/strip.key', '/etc/raftpi/strip.next.key', '/etc/raftpi/strip.old.key'] }}

- name: Delete the user of the strip
  ansible.builtin.user:
    name: raftpi-strip
    state: absent
