"""The dashboard's feed, its event streams, and the gateway that is opened from raftpi.toml."""

import asyncio
import json
from typing import Any

from starlette.types import Message

from raftpi.health.cluster_health import ClusterHealth
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind
from raftpi.one_board.report.lock_reads import Holders, Holding
from raftpi.status import CommitStatus
from raftpi.web.gateway import MAX_PENDING_EVENTS, EventStream, EventSubscribers
from tests.support.fake_cluster import FakeCluster, drill_state
from tests.support.fake_feeds import make_status


class PublishedEvents:
    """Collects the events that the feed publishes."""

    def __init__(self, cluster: FakeCluster) -> None:
        self.events: list[tuple[str, Any]] = []
        cluster.feed.publish = lambda event, data: self.events.append((event, json.loads(data)))
        cluster.feed.has_subscribers = True

    def take(self, event: str) -> list[Any]:
        """Return the events of this kind since the last call."""
        found = [data for name, data in self.events if name == event]
        self.events = [one for one in self.events if one[0] != event]
        return found


def test_the_cluster_document_keeps_the_numbers_of_an_offline_node(cluster: FakeCluster) -> None:
    cluster.publish_healthy()
    cluster.status_feeds.disconnected = {2}
    cluster.publish(make_status(1, last_index=12))
    document: Any = cluster.feed.cluster()
    assert (document["home"], document["leader"], document["term"]) == (1, 1, 4)
    assert document["quorum"] == {
        "alive": 3,
        "voters": 3,
        "needed": 2,
        "has": True,
        "spare": None,
    }
    first, second, _ = document["nodes"]
    assert first["lamp"] == {"color": "blue", "pattern": "steady", "meaning": "leader"}
    assert (first["last_index"], first["highest_index"]) == (12, 12)
    assert [(peer["id"], peer["ms_ago"], peer["lately"]) for peer in first["heard"]] == [
        (2, 12, True),
        (3, 12, True),
    ]
    assert (second["online"], second["role"], second["last_index"]) == (False, "offline", 10)
    assert second["url"] == "http://pi2:8000"


def test_the_health_never_contradicts_the_quorum(cluster: FakeCluster) -> None:
    def shown() -> object:
        document: Any = cluster.feed.cluster()
        return document["quorum"]["has"], document["health"] and document["health"]["state"]

    def survey(health: ClusterHealth) -> None:
        cluster.feed.health.latest, cluster.feed.health.begun_us = health, cluster.now_us

    cluster.publish_healthy()
    survey(ClusterHealth(()))
    assert shown() == (True, "healthy")
    cluster.status_feeds.disconnected = {2, 3}
    cluster.publish(make_status(1, role="follower", leader=0, alive_count=1))
    assert shown() == (False, "down")
    survey(cluster.feed.health_by_statuses())
    cluster.status_feeds.disconnected = set()
    cluster.publish_healthy()
    assert shown() == (True, None)
    survey(ClusterHealth(()))
    assert shown() == (True, "healthy")


def test_the_leader_says_which_members_are_silent_and_since_when(cluster: FakeCluster) -> None:
    leader = make_status(1, silent=("pi2",), silent_us=90_000_000, spare_count=0)
    cluster.publish(leader, make_status(3))
    document: Any = cluster.feed.cluster()
    assert (document["silent"], document["silent_ms"]) == (["pi2"], 90_000)
    assert document["quorum"]["spare"] == 0
    assert document["nodes"][0]["lamp"]["pattern"] == "winking twice"


def test_without_a_leader_a_node_says_whom_it_does_not_hear(cluster: FakeCluster) -> None:
    silent = {"silent": ("pi2", "pi3"), "silent_us": 11_000_000}
    cluster.publish(make_status(1, role="candidate", leader=0, alive_count=1, **silent))
    document: Any = cluster.feed.cluster()
    assert (document["silent"], document["silent_ms"]) == (["pi2", "pi3"], 11_000)
    assert document["quorum"]["spare"] is None


def test_before_the_first_status_all_nodes_are_offline(cluster: FakeCluster) -> None:
    document: Any = cluster.feed.cluster()
    assert [(n["name"], n["online"], n["term"], n["leader"]) for n in document["nodes"]] == [
        ("pi1", False, 0, None),
        ("pi2", False, 0, None),
        ("pi3", False, 0, None),
    ]
    assert not document["quorum"]["has"]


def test_a_new_role_is_published_at_once_and_numbers_five_times_a_second(
    cluster: FakeCluster,
) -> None:
    published = PublishedEvents(cluster)
    cluster.publish_healthy()
    assert len(published.take("cluster")) == 1
    for index in range(11, 31):
        cluster.publish(make_status(1, last_index=index), after_us=50_000)
    assert len(published.take("cluster")) == 5
    cluster.publish(make_status(2, role="candidate", term=5, leader=0), after_us=10_000)
    [document] = published.take("cluster")
    assert document["nodes"][1]["role"] == "candidate"


def test_the_state_of_an_idle_cluster_is_published_once_a_second(cluster: FakeCluster) -> None:
    published = PublishedEvents(cluster)
    for _ in range(40):
        cluster.publish_healthy()
    assert 2 <= len(published.take("cluster")) <= 3


def test_without_subscribers_events_are_only_stored(cluster: FakeCluster) -> None:
    published = PublishedEvents(cluster)
    cluster.feed.has_subscribers = False
    cluster.publish_healthy()
    deposed = make_status(1, role="follower", leader=2, term=5)
    cluster.publish(deposed, make_status(2, role="leader", leader=2, term=5))
    assert published.events == []
    past: Any = cluster.feed.past()
    assert [(one["term"], one["leader"]) for one in past["terms"]] == [(4, 1), (5, 2)]
    assert [one["text"] for one in past["happenings"]][-2:] == [
        "pi1 is no longer the leader: follows pi2, term 5",
        "pi2 leads term 5",
    ]
    assert [one["id"] for one in past["happenings"]] == [1, 2, 3, 4, 5]


def test_the_restart_of_a_node_is_published(cluster: FakeCluster) -> None:
    published = PublishedEvents(cluster)
    cluster.publish_healthy()
    published.take("happening")
    cluster.status_feeds.disconnected = {3}
    cluster.publish()
    cluster.status_feeds.disconnected = set()
    cluster.publish(make_status(3, pid=77))
    assert [(one["node"], one["severity"], one["text"]) for one in published.take("happening")] == [
        (3, "warning", "pi3 is offline"),
        (3, "info", "pi3 back with log 10, follows pi1, term 4"),
    ]


def test_each_second_has_a_sample_of_throughput_and_latency(cluster: FakeCluster) -> None:
    published = PublishedEvents(cluster)
    for count, index in ((100, 100), (600, 600), (1_600, 1_657_507_274_288)):  # after a restore
        times = CommitStatus(count=count, p50_us=2_000, p99_us=9_000)
        leader = make_status(1, commit_index=index, last_index=index, commit=times)
        cluster.publish(leader, after_us=1_000_000)
    samples = published.take("sample")
    assert [one["puts_per_s"] for one in samples] == [500, 1000]
    assert (samples[0]["commit_p50_us"], samples[0]["commit_p99_us"]) == (2_000, 9_000)
    assert samples[0]["leader"] == 1


def test_the_state_of_a_drill_is_published_a_few_times_a_second(cluster: FakeCluster) -> None:
    published = PublishedEvents(cluster)
    cluster.feed.drill = lambda: cluster.drills.state
    for elapsed_ms in range(0, 1000, 50):
        said = ["pi1 is killed"] if elapsed_ms >= 500 else []
        cluster.drills.state = drill_state("fault", *said, elapsed_ms=elapsed_ms)
        cluster.publish(after_us=50_000)
    states = published.take("drill")
    assert 4 <= len(states) <= 7
    assert [state["said"] for state in states if state["elapsed_ms"] == 500] == [["pi1 is killed"]]
    past: Any = cluster.feed.past()
    assert past["drill"]["drill"] == "kill-leader"


# --- Event streams ---


class Browser:
    """A client that receives one event stream. It ignores the keys and locks."""

    def __init__(self, subscribers: EventSubscribers) -> None:
        self.received: list[tuple[str, Any]] = []
        self.is_blocked = False
        self._disconnected = asyncio.Event()
        self._unblocked = asyncio.Event()
        stream = EventStream(subscribers, '{"write":true,"break":false}')
        self.stream = asyncio.create_task(stream({"type": "http"}, self._receive, self._send))

    def disconnect(self) -> None:
        self._disconnected.set()

    def unblock(self) -> None:
        self.is_blocked = False
        self._unblocked.set()

    def take(self) -> list[tuple[str, Any]]:
        received, self.received = self.received, []
        return received

    async def _receive(self) -> Message:
        await self._disconnected.wait()
        return {"type": "http.disconnect"}

    async def _send(self, message: Message) -> None:
        for block in message.get("body", b"").decode().split("\n\n"):
            lines = dict(line.split(": ", 1) for line in block.splitlines())
            if "event" in lines and lines["event"] not in ("keys", "locks"):
                self.received.append((lines["event"], json.loads(lines["data"])))
        if self.is_blocked:
            await self._unblocked.wait()


async def run_pending_tasks() -> None:
    """Run the event loop until nothing can go on."""
    for _ in range(20):
        await asyncio.sleep(0)


def test_the_services_are_followed_only_while_somebody_looks(cluster: FakeCluster) -> None:
    async def scenario() -> None:
        cluster.client.holders = Holders({"heater": Holding("pi2", 5, None)}, frozenset(), 0)
        cluster.publish_healthy()
        old = Problem(Kind.NO_HOLDER.id("heater"), "heater runs on no board", "look")
        browser = Browser(cluster.subscribers())
        await run_pending_tasks()
        cluster.feed.health.latest = ClusterHealth((old,))
        cluster.publish_healthy()
        await run_pending_tasks()
        events = dict(browser.take())
        assert events["services"]["cards"] == [
            {"board": "pi2", "state": "running", "caption": "runs here", "names": ["heater"]}
        ]
        assert events["cluster"]["health"]["problems"] == []
        browser.disconnect()
        await run_pending_tasks()
        cluster.publish_healthy()
        assert cluster.feed.services.locations == []
        assert asyncio.all_tasks() == {asyncio.current_task()}

    asyncio.run(scenario())


def test_a_stream_begins_with_the_recent_events(
    cluster: FakeCluster,
) -> None:
    async def scenario() -> None:
        subscribers = cluster.subscribers()
        cluster.publish_healthy()
        browser = Browser(subscribers)
        await run_pending_tasks()
        first, second = browser.take()
        assert (first[0], len(first[1]["happenings"])) == ("past", 3)
        assert (second[0], second[1]["leader"]) == ("cluster", 1)
        assert second[1]["can"] == {"write": True, "break": False}
        cluster.publish(make_status(2, role="leader", leader=2, term=5))
        await run_pending_tasks()
        assert [name for name, _ in browser.take()] == ["happening", "term", "cluster"]
        browser.disconnect()
        await run_pending_tasks()
        assert browser.stream.done()
        assert not cluster.feed.has_subscribers

    asyncio.run(scenario())


def test_a_slow_client_skips_old_cluster_events_and_is_disconnected_at_last(
    cluster: FakeCluster,
) -> None:
    async def scenario() -> None:
        subscribers = cluster.subscribers()
        browser = Browser(subscribers)
        await run_pending_tasks()
        browser.take()
        browser.is_blocked = True
        for index in range(5):
            subscribers.publish("cluster", json.dumps({"number": index}))
            await run_pending_tasks()
        browser.unblock()
        await run_pending_tasks()
        assert [data["number"] for _, data in browser.take()] == [0, 4]
        browser.is_blocked = True
        for index in range(MAX_PENDING_EVENTS + 50):
            subscribers.publish("happening", json.dumps({"number": index}))
        await run_pending_tasks()
        browser.unblock()
        await run_pending_tasks()
        assert browser.stream.done()
        assert len(browser.take()) <= MAX_PENDING_EVENTS

    asyncio.run(scenario())


def test_closing_ends_all_streams(cluster: FakeCluster) -> None:
    async def scenario() -> None:
        subscribers = cluster.subscribers()
        browsers = [Browser(subscribers), Browser(subscribers)]
        await run_pending_tasks()
        subscribers.close()
        await run_pending_tasks()
        assert all(browser.stream.done() for browser in browsers)

    asyncio.run(scenario())
