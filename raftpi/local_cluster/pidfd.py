"""The path by which the benchmarks import `open_process`."""

from raftpi.system.process_control import open_process as open_process
