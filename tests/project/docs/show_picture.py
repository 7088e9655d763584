"""Takes the picture of `make show`, from a run with real daemons whose leader is frozen.

python -m tests.project.docs.show_picture
"""

import asyncio
import re
import tempfile
import threading
from contextlib import closing
from pathlib import Path

from raftpi.client import Client
from raftpi.demo.observer import TIMEOUT_S
from raftpi.demo.screen import ShowScreen
from raftpi.demo.show import _writing
from raftpi.demo.show_session import ShowSession
from raftpi.local_cluster.cluster import LocalCluster
from tests import ROOT
from tests.support.sample_service import sample_service

PICTURE = ROOT / "docs" / "images" / "show.svg"


def picture_of_failover(cluster, size):
    """Return the screen as SVG, after it has reported that the leader has left."""

    async def run(session):
        screen = ShowScreen(session)
        async with asyncio.timeout(60), screen.run_test(size=size) as pilot:
            while session.writer.read_count < 20:
                await pilot.pause(0.1)
            await pilot.press(*"1kra")  # in `raftpi demo` these kill nodes
            cluster.pause(cluster.wait_for_leader().id)
            while "Failover" not in screen.export_screenshot():
                await pilot.pause(0.2)
            await pilot.pause(0.2)
            return screen.export_screenshot()

    ending = threading.Event()
    with Client(cluster.endpoints(), timeout_s=TIMEOUT_S) as client:
        session = ShowSession(client, None, ending)
        session.services.start()
        with closing(session.monitor), _writing(session, ending):
            # The fonts would be loaded from another site.
            return re.sub(r"@font-face \{.*?\}", "", asyncio.run(run(session)), flags=re.DOTALL)


def record(size):
    with tempfile.TemporaryDirectory() as directory:
        cluster = LocalCluster.create(Path(directory, "cluster"), nodes=3, timing="wifi")
        try:
            cluster.start()
            with sample_service(cluster) as holder:
                holder()
                return picture_of_failover(cluster, size)
        finally:
            for node in cluster.nodes:
                cluster.kill(node.id)


if __name__ == "__main__":
    PICTURE.write_text(record((80, 24)), encoding="utf-8")
