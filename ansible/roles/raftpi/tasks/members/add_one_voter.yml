---
# Give one board its vote. Its old data, if it has some, is kept in /var/lib/raftpi/set-aside-N. If an
# earlier run has begun this, the command only waits.
- name: Stop the board, because its data belongs to an earlier time
  ansible.builtin.systemd_service:
    name: raftpi
    state: stopped
  when: raftpi_joining_board.has_data

- name: Wait until the board has received all data and has a vote (FAILED - RETRYING means not yet)
  ansible.builtin.command: /usr/local/bin/raftpi rejoin --config /etc/raftpi/raftpi.toml --force --start --timeout 60
  vars:
    raftpi_done_text: has the data
  register: raftpi_rejoin_result
  changed_when: true
  # 3 and 4: it needs more time, or there is no leader at the moment.
  until: raftpi_rejoin_result.rc not in [3, 4]
  delay: 1
  retries: "{{ raftpi_vote_timeout_s | int // 60 }}"

# restore.yml has turned this off while the board had the data of the old cluster.
- name: Let raftpi start at each boot
  ansible.builtin.systemd_service:
    name: raftpi
    enabled: true
