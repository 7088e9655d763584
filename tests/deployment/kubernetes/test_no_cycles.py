"""Asking the API and the nodes leaves no reference cycles in a supervisor."""

import pytest

from raftpi.kubernetes.watcher import POLL_S
from tests.deployment.kubernetes import test_supervisor
from tests.support.cycle_probe import CycleProbe, idle

pytestmark = pytest.mark.soak

pods = test_supervisor.pods


def test_the_supervisors_of_leader_and_follower_leave_no_cycles(pods):
    with CycleProbe() as probe:
        pods.environment.update(probe.environment)
        test_supervisor.found(pods, 2)
        pids = {node_id: process.pid for node_id, process in pods.processes.items()}
        assert probe.cycles_left_by(lambda: idle(1.5 * POLL_S), pids) == {}
