"""The units of services and jobs, and the other means to start, check and end their processes."""
