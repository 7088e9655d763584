---
# The module's update_cache fails, often without a reason, if any one source does. apt itself goes on
# with the other sources, and takes no package from an unsigned one.
- name: Update the package lists # noqa: command-instead-of-module
  ansible.builtin.command: apt-get update
  environment: { RES_OPTIONS: "", LC_ALL: C }
  register: raftpi_lists_result
  until: "'Could not get lock' not in raftpi_lists_result.stderr | default('')"
  retries: 90
  delay: 10
  changed_when: false
  failed_when: false
  when: raftpi_survey.missing_packages | length > 0

- name: Warn of package sources that have failed
  ansible.builtin.debug:
    msg: "{{ ['WARNING: `apt update` has a problem on ' ~ inventory_hostname ~ ':'] + raftpi_source_errors }}"
  vars:
    raftpi_source_errors: "{{ raftpi_lists_result.stderr_lines | default([]) | select('match', 'E: |W: Failed to fetch') | list }}"
  when: raftpi_source_errors != []

- name: Install missing packages
  ansible.builtin.apt:
    name: "{{ raftpi_survey.missing_packages }}"
    # Otherwise the module would update the lists before it installs python3-apt for itself.
    update_cache: false
    install_recommends: false
    # After its first boot, a board may still be installing updates.
    lock_timeout: 900
  # Names in the internet may take longer than those of the boards.
  environment: { RES_OPTIONS: "" }
  vars:
    raftpi_done_text: has the packages
  when: raftpi_survey.missing_packages | length > 0

- name: Protect the packages from apt autoremove
  ansible.builtin.command: apt-mark manual {{ raftpi_survey.automatic_packages | join(' ') }}
  register: raftpi_mark_result
  changed_when: raftpi_mark_result.rc == 0
  # It loads all package lists, which takes long and fails if one is damaged. The board works without it.
  failed_when: false
  throttle: 1
  when: raftpi_survey.automatic_packages != []

- name: Warn that apt autoremove may take a package
  ansible.builtin.debug:
    msg: "WARNING: apt-mark has failed on {{ inventory_hostname }}: {{ raftpi_mark_result.stderr_lines[-2:] | join(' ') }}"
  when: raftpi_mark_result.rc | default(0) != 0

- name: Unpack the release
  when: not raftpi_survey.release_ready
  block:
    # Then the next run restarts the services, if this one does not get so far.
    - name: Note that the services may have loaded a damaged file
      raftpi_file:
        content: "{{ raftpi_survey.in_force | dict2items | selectattr('key', 'equalto', 'published') | items2dict | to_json }}\n"
        dest: /opt/raftpi/in-force.json
      when: raftpi_survey.damaged_files != []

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
        executable: /usr/bin/python3 -I
      vars:
        raftpi_done_text: has the program
      changed_when: true
      throttle: 1

- name: Select the release again if its link is lost
  ansible.builtin.file:
    src: "{{ raftpi_release_directory }}"
    dest: /opt/raftpi/current
    state: link
    force: true
    follow: false
  when: raftpi_survey.is_installed and raftpi_survey.current == ""

- name: Install the files that need no restart
  ansible.builtin.import_tasks: install/apply_files.yml
  vars:
    raftpi_files: "{{ raftpi_file_differences }}"

- name: Create the users
  ansible.builtin.command: systemd-sysusers /usr/lib/sysusers.d/raftpi.conf
  changed_when: true
  when: raftpi_survey.missing_users != [] or '/usr/lib/sysusers.d/raftpi.conf' in raftpi_file_differences | map(attribute='dest')

# This comes first, because systemd-tmpfiles fails at a key that belongs to root.
- name: Correct owners and modes
  ansible.builtin.import_tasks: install/apply_files.yml
  vars:
    raftpi_files: "{{ raftpi_permission_differences }}"

- name: Correct the owner of the data
  ansible.builtin.import_tasks: install/own_data.yml
  when: raftpi_survey.foreign_data != []

- name: Create the directories
  ansible.builtin.command: systemd-tmpfiles --create /usr/lib/tmpfiles.d/raftpi.conf
  changed_when: true
  when: "'/etc/raftpi/keys' not in raftpi_survey.paths or '/usr/lib/tmpfiles.d/raftpi.conf' in raftpi_file_differences | map(attribute='dest')"

- name: Apply the udev rule for the pins
  ansible.builtin.shell: udevadm control --reload && udevadm trigger --subsystem-match=gpio --settle
  changed_when: true
  when: raftpi_lamp | bool and raftpi_survey.needs_gpio_rule
