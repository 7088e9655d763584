"""Units, addresses and jobs that one board has at a time.

`activation.py` keeps a unit and an address within the time of their lock, and `holder.py` decides
when a board asks for that lock. Neither has a clock or I/O: they use `interfaces.py`, and
`process.py` runs them on a board. "Why a unit runs on one board" in docs/RAFT.md has the argument.
"""

# Of each entry's lock, and of the key with the last run of a job.
PREFIX = "one-board/"
# It is beside raftpi.toml.
FILE_NAME = "one-board.toml"
