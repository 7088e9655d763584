"""The demo's sample service on any local cluster."""

import threading
from contextlib import closing, contextmanager

from raftpi.client import Client
from raftpi.client.tools.cluster_monitor import StatusFeeds
from raftpi.demo.monitor import UPDATE_S, DemoMonitor
from raftpi.demo.sample_service import SampleService
from raftpi.system import clock
from tests.support.waiting import wait_until


@contextmanager
def sample_service(cluster):
    """Yield a function that waits until the service runs, and returns its node."""
    names = {node.id: node.name for node in cluster.nodes}
    ending = threading.Event()

    def follow():
        feeds = StatusFeeds({node.id: node.status for node in cluster.nodes})
        with closing(DemoMonitor(names, feeds, clock.now_us)) as monitor:
            while not ending.is_set():
                monitor.wait_and_update(UPDATE_S)
                service.update(monitor.boards())

    def holder():
        def running():
            boards = [
                found.board
                for found in service.locations
                if found.name == "heater" and found.state.value == "running"
            ]
            return [node for node in cluster.nodes if node.name in boards]

        nodes = []
        wait_until(lambda: nodes.extend(running()) or nodes, "the sample service runs", 30)
        return nodes[0]

    with Client(cluster.endpoints()) as client:
        service = SampleService(client, names.values(), ending)
        service.start()
        thread = threading.Thread(target=follow)
        thread.start()
        try:
            yield holder
        finally:
            ending.set()
            thread.join()
