"""Units, addresses and jobs that one board has at a time. Only the public client is used.

"Why a unit runs on one board" in docs/RAFT.md has the argument.
"""

# Of each entry's lock, and of the key with the last run of a job.
PREFIX = "one-board/"
# It is beside raftpi.toml.
FILE_NAME = "one-board.toml"
