"""What `raftpi show` does with a running cluster: it follows the nodes, and writes one key."""

import threading
import uuid

from raftpi.client import Client
from raftpi.client.tools.cluster_monitor import open_status_feeds
from raftpi.demo.monitor import DemoMonitor
from raftpi.demo.observer import Observer, Writer
from raftpi.demo.services import ServiceMonitor
from raftpi.formats.json_documents import NodeView
from raftpi.health.leader import newest_leader
from raftpi.status import NodeStatus
from raftpi.system import clock
from raftpi.transport.keys import ClientKey

KEY_PREFIX = "raftpi/show/"
TTL_S = 600.0
# After this time without a confirmed write, the title says so.
PAUSED_S = 1.0
# After so long without an update, this program was suspended, and its connections may have ended.
SUSPENDED_S = 1.0
RECONNECT_S = 3.0


def _now_s() -> float:
    return clock.now_us() / 1_000_000


class ShowSession:
    """The nodes and the writes, without an interface."""

    def __init__(self, client: Client, key: ClientKey | None, ending: threading.Event) -> None:
        """`key` is that of `client`. Raises the errors of `Client.members`."""
        members = client.members()
        name = KEY_PREFIX + uuid.uuid4().hex[:8]
        self.writer = Writer(client, name, _now_s, TTL_S)
        self.names = {member.node_id: member.name for member in members}
        self.monitor = DemoMonitor(self.names, open_status_feeds(members, key), clock.now_us)
        self.services = ServiceMonitor(client, ending)
        # What to say if the key could not be deleted, else "".
        self.left_behind = ""
        self._observer = Observer(self.writer)
        self._ending = ending
        self._updated_s = self._blind_until_s = _now_s()
        self._leader: NodeStatus | None = None

    def write(self) -> None:
        """Write until the session is over, and delete the key."""
        try:
            self.writer.run(self._ending)
        finally:
            self._ending.set()
        if not self.writer.finish():
            self.left_behind = (
                f"The key {self.writer.key} could not be deleted. It expires when the cluster has "
                f"run for {TTL_S:.0f} s."
            )

    def update(self) -> list[str]:
        """Read the new statuses, and return what has happened, in sentences."""
        self.monitor.update()
        online = [one[0] for one in self.monitor.statuses().values() if NodeView(*one).is_online]
        self._leader = newest_leader(online)
        now_s = _now_s()
        if now_s - self._updated_s > SUSPENDED_S:
            self._blind_until_s = now_s + RECONNECT_S
        self._updated_s = now_s
        if now_s < self._blind_until_s and len(online) < len(self.names):
            return []
        lines = self._observer.take(online, self._leader, now_s)
        return lines + self.services.update(self.monitor.boards())

    def is_over(self) -> bool:
        """Return whether the interface must end."""
        return self._ending.is_set()

    def headline(self) -> str:
        """Return who leads, and whether writes are confirmed."""
        writer = self.writer
        who = f"{self._leader.name} leads" if self._leader else "no leader"
        if writer.lost_count:
            return f"{who} · {writer.lost_count} confirmed writes are missing"
        if (paused_s := _now_s() - writer.confirmed_s) >= PAUSED_S:
            return f"{who} · no write confirmed for {paused_s:.0f} s"
        return f"{who} · {writer.read_count} writes read back"
