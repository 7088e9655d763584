"""What runs on a microcontroller around `raftpi.raft`. The build lowers it to MicroPython."""
