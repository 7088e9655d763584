---
- name: Wait until the board follows a leader (FAILED - RETRYING means not yet)
  raftpi_shell: { cmd: "{{ raftpi_status_command }}" }
  register: raftpi_status
  changed_when: false
  failed_when: false
  check_mode: false
  until: ansible_check_mode or raftpi_status.stdout | raftpi_has_started(raftpi_own_member.id, raftpi_has_all_hosts)
  delay: 2
  retries: "{{ raftpi_ready_timeout_s | int // 2 }}"
  vars:
    raftpi_has_all_hosts: "{{ raftpi_members | map(attribute='host') | difference(ansible_play_hosts) == [] }}"
