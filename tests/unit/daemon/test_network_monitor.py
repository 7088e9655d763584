"""The lines of the journal about addresses and names."""

import threading
from dataclasses import replace
from itertools import count
from pathlib import Path

from raftpi.daemon.network_monitor import HEALTHY_PERIOD_US, NO_FAULT, NetworkMonitor
from tests.support.fake_network import fake_network
from tests.unit.doctor.configs import config_in


def test_a_fault_that_lasts_is_reported_once_and_so_is_its_end(tmp_path: Path) -> None:
    config = config_in(tmp_path)
    members = tuple(replace(one, peer=f"tcp://{one.name}.local:1") for one in config.members)
    config = replace(config, members=members)
    connected: set[int] = set()
    monitor, times_us = NetworkMonitor(connected.__contains__, None), count(0, HEALTHY_PERIOD_US)

    def lines(check_count: int) -> list[str]:
        events = []
        for _ in range(check_count):
            events += monitor.check(config, next(times_us))
            for thread in threading.enumerate():
                if thread.name == "diagnose":
                    thread.join()
        return [event.text.partition(":")[0] for event in events]

    with fake_network() as network:
        network.interfaces = {}
        assert lines(1) == []
        network.interfaces = {"eth0": ""}
        assert lines(5) == ["this computer is connected, but has no IP address"]
        network.interfaces = {"eth0": "10.9.0.1"}
        connected.update((2, 3))
        assert lines(5) == [NO_FAULT]
        network.avahi = {"10.9.0.1": "pi1-2.local"}
        assert lines(5) == ["avahi has renamed pi1.local to pi1-2.local"]
