"""What wraps the operating system: its clock, durable files, and systemd."""
