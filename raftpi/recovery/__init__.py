"""Backups, and the decisions of `raftpi rejoin`, `recover` and `restore`."""
