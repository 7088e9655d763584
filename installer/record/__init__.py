"""Step 5: note in the clone what the run does, and tell the owner what is left to do."""
