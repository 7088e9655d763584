"""raftpi on microcontrollers: the firmware, its build, and the tools for a computer."""
