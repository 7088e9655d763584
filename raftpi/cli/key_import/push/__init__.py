"""`raftpi import DIR`: pushes files to keys, and waits for the devices that follow them."""
