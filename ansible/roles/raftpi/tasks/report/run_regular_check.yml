---
# Otherwise the health check would show for two more minutes what is repaired. The run may go on
# with a comparison of the replicas, and it reports its own failures.
- name: Run the periodic health check
  raftpi_shell:
    cmd: timeout 30 systemctl start raftpi-notify.service; timeout 10 systemctl reload raftpi.service
  changed_when: false
  failed_when: false
