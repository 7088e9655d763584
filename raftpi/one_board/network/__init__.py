"""The floating address of a service, in the kernel and on the local network."""
