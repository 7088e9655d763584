"""A model checker for the Raft implementation: it tries every order of events in small clusters.

The simulator (`raftpi.verification.sim`) runs complete nodes, and its events come in a probable
order. Here only the algorithm runs, `Raft` with its `Driver`, and any possible event may be next:
any message, late or twice, any timer, or a restart between any two steps. docs/TESTING.md explains
how to use it.

- `scenarios.py`     where each search starts, and which interventions are allowed
- `replica.py`       one replica, and what an event changes there; `disk_contents.py` is its disk
- `actions.py`       all possible events besides messages; `budget.py` counts interventions
- `state_space.py`   the states of a whole cluster, and the steps between them
- `messages.py`      which messages can be dropped because they have no effect any more
- `checks.py`        what must always hold, besides the invariants of a replica
- `exhaustive.py`    breadth-first search, which finds the shortest path to a fault
- `walks.py`         random walks through clusters that are too large for that; see `features.py`
- `shorten.py`       removes the steps from a path that the fault does not need
- `recording.py`     a path as text or as a recording, with the sentences of `descriptions.py`
"""
