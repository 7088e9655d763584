"""Units, addresses and jobs that one board has at a time.

In this code, an entry is a service or a job. `rules/` decides, and `process.py` runs these rules on
a board, with `systemd/` and `network/`. docs/ARCHITECTURE.md lists all folders.
"""

# Of each entry's lock, and of the key with the last run of a job.
PREFIX = "one-board/"
# It is beside raftpi.toml.
FILE_NAME = "one-board.toml"
