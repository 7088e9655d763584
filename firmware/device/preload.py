"""Loads the algorithm in a way that suits the chip. It must be imported first."""

import gc

# Collect early, also while modules are loaded. Otherwise what stays is spread among the garbage,
# and the free heap is left in pieces that are too small for a buffer.
gc.threshold(16_384)

# The chip has 8 KB of stack, and each nested import takes about one. So load from the bottom up.
# isort: off
import raftpi.raft.configuration  # noqa: E402
import raftpi.raft.events  # noqa: E402
import raftpi.raft.roles  # noqa: E402
import raftpi.raft.messages  # noqa: E402
import raftpi.raft.replication  # noqa: E402
import raftpi.raft.raft  # noqa: E402, F401
