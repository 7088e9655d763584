"""A full cluster of level 2 is upgraded, gets level 3 unasked, and is taken back, in use."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.coordination import COORDINATION_LEVEL, FEATURE_LEVEL
from raftpi.errors import Refused
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.status import NodeStatus
from tests.integration.compatibility.test_mixed_versions import NODES, restart, start_all
from tests.integration.compatibility.versions import LIMIT_S, TODAY, Version, release_from_history
from tests.support.waiting import wait_for, wait_until

pytestmark = [pytest.mark.slow, pytest.mark.alone]
LIMIT_BYTES = 200_000
LAST_WITH_LEVEL_2 = "70bb7452"

# It holds a lock, and counts up a key of a fixed size. Each swap succeeds only if the one before is
# still there. For each line of input, it waits for 20 more swaps, and prints its state.
USER = f"""
import json, sys, threading
from concurrent.futures import ThreadPoolExecutor
from raftpi.client import Client

def count_up():
    global count
    while not is_over.wait(0.005):
        assert client.cas("count", "%09d" % count, "%09d" % (count + 1)), count
        count += 1

count, is_over = 0, threading.Event()
with Client(sys.argv[1:], timeout_s={LIMIT_S}) as client, ThreadPoolExecutor(1) as pool:
    with client.lock("heater", ttl_s={LIMIT_S}) as lock:
        client.put("count", "%09d" % count)
        client.put("guest", "1234", ttl_s=3600)
        counting = pool.submit(count_up)
        for line in sys.stdin:
            wanted = count + 20
            while count < wanted and not counting.done():
                is_over.wait(0.01)
            if line == "last\\n" or counting.done():
                is_over.set()
                counting.result()
            lock.check()
            print(json.dumps(dict(count=count, token=lock.token)), flush=True)
"""
LEASES_AND_LOCKS = f"""
import sys
from raftpi.client import Client, Put

with Client(sys.argv[1:], timeout_s={LIMIT_S}) as client:
    with client.lease({LIMIT_S}) as lease:
        client.put("new/leased", "1", lease=lease)
        client.renew(lease.id)
        assert client.describe_lease(lease.id).keys == (b"new/leased",)
    assert client.get("new/leased") is None
    with client.lock("pump", wait_s={LIMIT_S}) as lock:
        client.transaction([Put("new/pump", "on")], conditions=[lock.condition])
        assert [one.token for one in client.locks("pump")] == [lock.token]
    assert client.locks("pump") == []
    client.put("new/code", "1", ttl_s=3600)
    client.update("new/code", lambda old: "2")
    assert (client.get("new/code").text, client.ttl("new/code").ttl_s) == ("2", 3600)
    assert 0 < client.ttl("guest").left_s < 3600
"""


@pytest.fixture
def directory(release: Version, tmp_path: Path) -> Iterator[Path]:
    """A running cluster of the release with a small data limit, whose upgrade was not finished."""
    made = tmp_path / "cluster"
    founder = release_from_history(LAST_WITH_LEVEL_2, tmp_path / "founder")
    try:
        start_all(made, founder)
        # This needs level 2, so the cluster does not stop below it.
        founder.raftpi("put", "guest", "0", "--ttl", "1h", "--timeout", "30", "--dir", str(made))
        founder.raftpi("cluster", "stop", "--dir", str(made))
        for config in made.glob("pi*/raftpi.toml"):
            with config.open("a", encoding="utf-8") as file:
                file.write(f"\n[store]\nlimit_bytes = {LIMIT_BYTES}\n")
        start_all(made, release)
        yield made
    finally:
        TODAY.raftpi("cluster", "stop", "--dir", str(made))


def fill(client: Client) -> None:
    """Write keys until not even one without a value fits."""
    for size_bytes in (5_000, 200, 0):
        with pytest.raises(Refused, match="limit"):
            for number in range(LIMIT_BYTES):
                client.put(f"full/{size_bytes}/{number}", bytes(size_bytes))


def statuses_at(client: Client, revision: int) -> list[NodeStatus]:
    """Return the statuses of all three nodes once they have applied this revision."""

    def applied() -> list[NodeStatus]:
        found = [one for one in client.status() if one.applied_index >= revision]
        return found if len(found) == len(NODES) else []

    return wait_for(applied)


def test_nothing_is_lost_and_the_cluster_gets_no_fuller(release: Version, directory: Path) -> None:
    endpoints = LocalCluster.open(directory).endpoints()
    with ExitStack() as stack:
        client = stack.enter_context(Client(endpoints, timeout_s=LIMIT_S))
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        user = stack.enter_context(release.start("-c", USER, *endpoints, **pipes))
        stack.callback(user.kill)

        def ask_user(line: str = "next") -> dict[str, int]:
            print(line, file=user.stdin, flush=True)
            return json.loads(user.stdout.readline())

        def levels_and_sizes() -> set[tuple[int, int]]:
            assert ask_user()["token"] == token
            statuses = statuses_at(client, client.get("count").revision)
            return {(one.level, one.data_bytes) for one in statuses}

        token = ask_user()["token"]
        fill(client)
        stored = client.list("full/")
        [(_, size_bytes)] = before = levels_and_sizes()
        assert before == {(COORDINATION_LEVEL, size_bytes)}

        with pytest.raises(Refused, match="raftpi upgrade finish"):
            client.history("count")

        raised = {(FEATURE_LEVEL, size_bytes)}
        for node in NODES:
            restart(directory, node, TODAY)
            assert levels_and_sizes() <= before | raised
        wait_until(lambda: levels_and_sizes() == raised, "the leader raises the level unasked")
        assert client.finish_upgrade() == FEATURE_LEVEL
        for node in NODES:
            restart(directory, node, release)
            assert levels_and_sizes() == raised

        last = ask_user("last")
        assert int(client.get("count").text) == last["count"]
        kept = [int(one.value) for one in client.history("count").changes]
        assert kept == list(range(last["count"] - 9, last["count"] + 1))
        assert [one.token for one in client.locks("heater")] == [token]
        assert client.list("full/") == stored
        client.delete_prefix("full/5000/")
        TODAY.run("-c", LEASES_AND_LOCKS, *endpoints)
        user.stdin.close()
        assert user.wait(LIMIT_S) == 0
        assert client.locks() == []
