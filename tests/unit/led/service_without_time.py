"""The LED service with a clock that stands still, so that no silence of the node makes it red."""

import runpy

from raftpi.system import clock

if __name__ == "__main__":
    clock.now_us = lambda: 0
    runpy.run_module("raftpi.led", run_name="__main__")
