"""The tools that check raftpi: simulator, search, history checker, and their recordings."""
