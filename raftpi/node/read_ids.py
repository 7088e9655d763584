"""The ids with which the parts of a node ask for a read index.

Every part sees all answers, and knows its own by their ids. So each has a range, which begins here.
Queries and held commands wait in `reads.PendingReads`, on any node. Watches and renewals wait in
`rounds.ConfirmedRounds`, because they need a leader, and a round of heartbeats in every case.
"""

PROBE_ID = 0  # a single id, which the algorithm never sees: `peers/leader_probe.py`
QUERY_READ_ID = 1
COMMIT_READ_ID = 1 << 59  # a single id, with which a follower asks for commit indexes
WATCH_READ_ID = 1 << 60
RENEWAL_READ_ID = 1 << 61
HELD_READ_ID = 1 << 62
