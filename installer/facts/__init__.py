"""What the steps know of the boards, the inventory and the command, as data without I/O."""
