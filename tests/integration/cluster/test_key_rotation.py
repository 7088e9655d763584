"""The keys of all boards are changed while a client writes."""

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.transport.key_rotation import create_next, old_path, switch
from raftpi.transport.keys import Trust, read_trust
from tests.integration.cluster.guarded import GuardedCluster
from tests.support.waiting import wait_until


@contextmanager
def writer(client: Client) -> Iterator[list[float]]:
    """Write a hundred times a second. Yield the seconds between two acknowledged writes."""
    gaps: list[float] = []
    failures: list[Exception] = []
    over = threading.Event()

    def write() -> None:
        last_s = time.monotonic()
        try:
            while not over.wait(0.01):
                client.put("sensor", f"{len(gaps)}")
                now_s = time.monotonic()
                gaps.append(now_s - last_s)
                last_s = now_s
        except Exception as error:  # noqa: BLE001  # shown by the test
            failures.append(error)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield gaps
    finally:
        over.set()
        thread.join()
    assert not failures, failures


@pytest.mark.slow
def test_no_write_fails_while_all_keys_are_changed(tmp_path: Path) -> None:
    """Only the transfer of the leadership begins a new term."""
    guarded = GuardedCluster(tmp_path, timing="wifi")
    guarded.start()
    try:
        _change_all_keys(guarded)
    finally:
        guarded.stop()


def _change_all_keys(guarded: GuardedCluster) -> None:
    key = guarded.key_file("anna")
    paths = {i: guarded.home(i) / "keys" / "node.key" for i in (1, 2, 3)}

    def use(trust: Trust) -> None:
        text = "has reloaded the trusted keys"
        for node_id in paths:
            count = guarded.log(node_id).count(text)
            guarded.write_trust(node_id, trust)
            guarded.reload(node_id)
            wait_until(lambda i=node_id, n=count: guarded.log(i).count(text) > n, text)  # type: ignore[misc]

    with Client(key=key, timeout_s=20) as admin, Client(key=key) as other:
        admin.put("ready", "yes")

        def is_whole() -> bool:
            statuses = admin.status()
            return len(statuses) == 3 and all(
                0 <= peer.heard_us_ago < 200_000 and peer.match_index >= status.commit_index - 5
                for status in statuses
                if status.role == "leader"
                for peer in status.peers
            )

        wait_until(is_whole, "all boards are well")
        before = next(status for status in admin.status() if status.role == "leader")
        with writer(other) as gaps:
            wait_until(lambda: len(gaps) > 50, "the client writes")
            new = {i: create_next(path)[1] for i, path in paths.items()}
            old_trust = guarded.trust()
            new_nodes = tuple(replace(n, public=new[n.id].public) for n in old_trust.nodes)
            use(Trust(nodes=(*old_trust.nodes, *new_nodes), clients=old_trust.clients))
            for node_id in sorted(paths, key=lambda node_id: node_id == before.id):
                if node_id == before.id:
                    admin.transfer()
                    wait_until(
                        lambda: all(s.leader not in (0, before.id) for s in admin.status()),
                        "another board leads",
                    )
                assert switch(paths[node_id])
                guarded.end(node_id)
                guarded.start([node_id])
                wait_until(is_whole, f"node {node_id} is back")
            use(Trust(nodes=new_nodes, clients=old_trust.clients))
            for path in paths.values():
                old_path(path).unlink()
            wait_until(is_whole, "all boards are well")
            count = len(gaps)
            wait_until(lambda: len(gaps) > count + 50, "the client writes")
        assert {status.term for status in admin.status()} == {before.term + 1}
    print(f"longest time between two writes: {max(gaps) * 1000:.0f} ms of {len(gaps)} writes")
    # The client had an old trusted.toml.
    assert set(new_nodes) <= set(read_trust(key.parent / "trusted.toml").nodes)
