"""The live run of replay.html: production nodes in the simulator, on which a visitor acts."""
