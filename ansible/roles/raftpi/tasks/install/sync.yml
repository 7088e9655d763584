---
# Ansible's modules leave files and names in the page cache. This runs before something relies on
# them, and before a result is reported: also without a change, because a killed run may have left some.
# One board at a time: every write of the cluster waits for the SD cards of a majority.
- name: Write all changes to the SD card
  raftpi_shell: { cmd: sync }
  changed_when: false
  throttle: 1
