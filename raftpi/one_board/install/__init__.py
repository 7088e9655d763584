"""`raftpi one-board apply`, `verify` and `remove`: their steps and their warnings."""
