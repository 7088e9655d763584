"""Stand-ins for the hardware of a Pico W, so that MicroPython's unix port runs the firmware."""
