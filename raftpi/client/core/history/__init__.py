"""The history of keys: reading it, reverting to a revision, and forgetting."""
