---
# Both programs take dpkg's lock, so neither works beside another one. dpkg fails at a package that is
# half unpacked or lacks a dependency, and apt then gets it. Edited configuration files stay.
- name: Finish the work of an interrupted dpkg
  ansible.builtin.shell: |
    dpkg --force-confdef --force-confold --configure --pending
    repair() {
      apt-get install --fix-broken --yes --no-remove --no-install-recommends -o DPkg::Lock::Timeout=60 \
        -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold
    }
    repair || { apt-get update; dpkg --force-confdef --force-confold --configure --pending; repair; }
  # Names in the internet may take longer than those of the boards.
  environment: { DEBIAN_FRONTEND: noninteractive, RES_OPTIONS: "" }
  vars:
    raftpi_done_text: has finished the work of an interrupted dpkg
  register: raftpi_dpkg_result
  changed_when: raftpi_dpkg_result.rc == 0
  # raftpi may not need the package that is broken.
  failed_when: false
  throttle: 1

- name: Warn that a package stays broken
  ansible.builtin.debug:
    msg: >-
      WARNING: dpkg has unfinished work on {{ inventory_hostname }}: {{ raftpi_dpkg_result.stderr_lines[-2:] | join(' ') }}
      Run there: sudo dpkg --configure -a; sudo apt install --fix-broken
  when: raftpi_dpkg_result.rc | default(0) != 0
