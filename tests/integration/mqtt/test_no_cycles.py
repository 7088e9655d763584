"""Messages and changes leave no reference cycles in the bridge."""

import pytest

from raftpi.client import Client
from tests.integration.mqtt import test_bridge
from tests.integration.mqtt.test_bridge import ACTIVE, WAITING, Home
from tests.support.cycle_probe import CycleProbe, idle

pytestmark = pytest.mark.soak

# paho makes this cycle for each message. It is garbage at once, and the bridge collects as usual.
OF_PAHO = {"function MQTTMatcher.iter_match.<locals>.rec", "cell", "list", "tuple"}

make_cluster, three = test_bridge.make_cluster, test_bridge.three


def test_the_active_and_the_waiting_bridge_leave_no_cycles(three, tmp_path, request):
    with CycleProbe() as probe, Client(three.endpoints(), timeout_s=30) as client:
        variables = {**probe.environment, "RAFTPI_ENDPOINTS": ",".join(three.endpoints())}
        library = variables.pop("PYTHONPATH")
        home = Home(three, client, tmp_path, **variables)
        request.addfinalizer(home.close)
        home.library = library
        home.broker.start()
        pids = {}
        for text in (ACTIVE, WAITING):
            bridge = home.bridge()
            bridge.wait_for(text)
            pids[text] = bridge.process.pid

        def work():
            with home.subscriber() as subscriber:
                client.put("home/light", "on")
                client.delete("home/light")
                home.round_trip(subscriber)
            idle(2)

        found = probe.cycles_left_by(work, pids)
    assert found.pop(ACTIVE, {}).keys() <= OF_PAHO
    assert found == {}
