---
- name: Install missing packages
  ansible.builtin.apt:
    name: "{{ raftpi_survey.missing_packages }}"
    update_cache: true
    install_recommends: false
  when: raftpi_survey.missing_packages | length > 0

- name: Unpack the release
  when: not raftpi_survey.release_ready
  block:
    - name: Create the directory for releases
      ansible.builtin.file:
        path: /opt/raftpi/releases
        state: directory
        owner: root
        group: root
        mode: "0755"

    - name: Copy the wheel to the board
      ansible.builtin.copy:
        src: "{{ raftpi_wheel }}"
        dest: /opt/raftpi/releases/{{ raftpi_release }}.whl
        owner: root
        group: root
        mode: "0644"

    # One board at a time: this keeps its SD card busy, and every write waits for those of a majority.
    - name: Unpack and compile the release
      ansible.builtin.script:
        cmd: unpack_release.py {{ raftpi_release_directory }}.whl {{ raftpi_release_directory }}
        executable: /usr/bin/python3
      changed_when: true
      throttle: 1

# Because of the slash at the end, a missing directory is created.
- name: Install the completion for bash
  ansible.builtin.copy:
    src: completion/raftpi
    dest: /usr/local/share/bash-completion/completions/
    owner: root
    group: root
    mode: "0644"

# Debian's Python reads this directory in every version. The path comes last in sys.path.
- name: Let Python programs import raftpi
  ansible.builtin.copy:
    src: raftpi.pth
    dest: /usr/lib/python3/dist-packages/
    owner: root
    group: root
    mode: "0644"

- name: Copy the definitions of users and directories
  ansible.builtin.copy:
    src: "{{ raftpi_repository }}/systemd/{{ item.source }}"
    dest: "{{ item.path }}"
    owner: root
    group: root
    mode: "0644"
  loop: "{{ raftpi_system_files }}"
  loop_control:
    label: "{{ item.path }}"
  register: raftpi_system_copies

- name: Create the users and directories
  ansible.builtin.command: "{{ item }}"
  loop:
    - systemd-sysusers /usr/lib/sysusers.d/raftpi.conf
    - systemd-tmpfiles --create /usr/lib/tmpfiles.d/raftpi.conf
  changed_when: true
  when: raftpi_system_copies is changed or not raftpi_survey.is_installed # noqa: no-handler

- name: Add users to the group raftpi
  ansible.builtin.user:
    name: "{{ item }}"
    groups: raftpi
    append: true
  loop: "{{ raftpi_people | raftpi_list }}"
