"""What raftpi-notify.timer runs: check the cluster, and tell its owner about problems."""
