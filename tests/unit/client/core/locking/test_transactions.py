"""Transactions and what is built on them, with scripted nodes."""

import subprocess
import sys
from pathlib import Path

import pytest

from raftpi.client import Client, Delete, DeletePrefix, LockIsHeld, Put, RevisionIs, ValueIs
from raftpi.coordination import (
    FEATURE_LEVEL,
    TRANSACTION_COUNT,
    Changed,
    EndLease,
    NoLease,
    Transaction,
)
from raftpi.errors import LeaseLost, PermissionDenied, Refused, Timeout, UsageError
from raftpi.transport.client_protocol import CommandRequest, RejectedReply
from tests.support.fake_node import FakeCluster


def test_all_operations_run_if_all_conditions_hold(client: Client) -> None:
    first = client.put("a", "1")
    conditions = [
        RevisionIs(key=b"a", revision=first),
        ValueIs(key=b"a", value=b"1"),
        ValueIs(key=b"b", value=None),
    ]
    operations = [Put(key=b"b", value=b"2"), Delete(key=b"a"), Put(key=b"c", value=b"3")]
    revision = client.transaction(operations, conditions=conditions)
    assert [(entry.key, entry.revision) for entry in client.list()] == [
        *((b"b", revision), (b"c", revision)),
    ]
    assert client.transaction([DeletePrefix(b"", allow_empty=True)], conditions=conditions) == 0
    held = LockIsHeld(name=b"heater", token=1)
    assert client.transaction([DeletePrefix(b"", allow_empty=True)], conditions=[held]) == 0
    assert len(client.list()) == 2


def test_an_operation_with_a_revision_is_a_usage_error(client: Client) -> None:
    with pytest.raises(UsageError, match="RevisionIs"):
        client.transaction([Put(key=b"k", value=b"v", revision=3)])
    with pytest.raises(UsageError, match="wrong place"):
        client.transaction([ValueIs("k", "v")])


def test_a_transaction_takes_text_and_a_time_to_live(cluster: FakeCluster, client: Client) -> None:
    first = client.transaction([Put("ä", "1"), Put("b", "2")], ttl_s=None)
    assert dict(cluster.machine.lease_ttls()) == {}
    operations = [Put("ä", "ö"), Put("c", "[3]"), Delete("b")]
    assert client.transaction(operations, conditions=[ValueIs("ä", "2")], ttl_s=30) == 0
    revision = client.transaction(operations, conditions=[RevisionIs("ä", first)], ttl_s=30.5)
    assert {entry.key_text: entry.text for entry in client.list()} == {"ä": "ö", "c": "[3]"}
    assert dict(cluster.machine.lease_ttls()) == {revision: 30_500_000}
    client.submit_command(EndLease(lease=revision))
    assert client.list() == []


def test_a_wrong_time_to_live_changes_nothing(cluster: FakeCluster, client: Client) -> None:
    for ttl_s in (0, -1, 1e300, float("nan"), "10"):
        with pytest.raises(UsageError, match="TTL"):
            client.transaction([Put("k", "v")], ttl_s=ttl_s)
    with pytest.raises(UsageError, match="not both"):
        client.transaction([Put("k", "v")], ttl_s=10, lease=5)
    with pytest.raises(Refused, match="time to live"):
        client.transaction([Put("k", "v")], ttl_s=366 * 86_400)
    assert cluster.applied == []


def test_a_transaction_that_is_too_long_is_refused(client: Client) -> None:
    operations = [Put(key=b"%d" % n, value=b"v") for n in range(TRANSACTION_COUNT + 1)]
    with pytest.raises(Refused, match=str(TRANSACTION_COUNT)):
        client.transaction(operations)
    assert client.transaction(operations[1:])
    assert len(client.list()) == TRANSACTION_COUNT


@pytest.mark.parametrize("count", [0, 3, 2 * TRANSACTION_COUNT + 500])
def test_any_number_of_keys_is_deleted_by_prefix(
    cluster: FakeCluster, client: Client, count: int
) -> None:
    cluster.fill(count)
    client.put("other", "v")
    assert client.delete_prefix("k") == count
    assert [entry.key for entry in client.list()] == [b"other"]


def test_an_empty_prefix_must_be_allowed(cluster: FakeCluster, client: Client) -> None:
    cluster.fill(TRANSACTION_COUNT + 1)
    for mistake in (client.delete_prefix, DeletePrefix):
        with pytest.raises(UsageError, match="would delete all keys"):
            mistake("")
    assert cluster.applied == []
    assert client.delete_prefix("", allow_empty=True) == TRANSACTION_COUNT + 1
    assert client.list() == []


def test_a_deletion_that_is_denied_halfway_says_what_was_deleted(
    cluster: FakeCluster, client: Client
) -> None:
    def deny_after_the_first_part(_node, request):
        if isinstance(request, CommandRequest) and len(cluster.applied) >= before + 2:
            return RejectedReply(request_id=request.request_id, reason="no", is_denied=True)
        return None

    cluster.fill(TRANSACTION_COUNT + 1)
    before = len(cluster.applied)
    cluster.nodes[1].script = deny_after_the_first_part
    with pytest.raises(Timeout, match=f"only the first {TRANSACTION_COUNT} keys were deleted: no"):
        client.delete_prefix("k")
    with pytest.raises(PermissionDenied):
        client.delete_prefix("k")
    assert len(client.list()) == 1


def test_gateways_can_send_commands_and_renewals(cluster: FakeCluster, client: Client) -> None:
    granted = client.submit_command(Transaction(ttl_ms=5_000))
    assert isinstance(granted, Changed)
    assert granted.ttl_ms == 5_000
    client.renew(granted.revision)
    client.submit_command(EndLease(lease=granted.revision))
    with pytest.raises(LeaseLost, match="has ended"):
        client.renew(granted.revision)
    put = Transaction(operations=(Put(key=b"k", value=b"v"),), lease=granted.revision)
    assert client.submit_command(put) == NoLease()


def test_an_upgrade_returns_the_level_in_force(client: Client) -> None:
    assert client.finish_upgrade() == FEATURE_LEVEL


PROGRAM = """
from raftpi.client import AsyncClient, Client, Put

with Client("pi1:7201") as client, client.lock("heater", ttl_s=10) as lock:
    for event in client.watch("set-points/", after=0):
        lock.check()
        print([change.value for change in event.changes], lock.token, lock.left_s)
        client.transaction([Put(key=b"heater", value=b"on")], conditions=[lock.condition])
    with client.lease(10) as lease, client.election("controller").stand("pi1"):
        client.put("boards/pi1", "here", lease=lease)

async def main() -> None:
    async with AsyncClient("pi1:7201") as client, client.lock("heater") as lock:
        async for event in client.watch("set-points/"):
            print(event.revision, lock.is_held)
        async with client.lease(10) as lease:
            await client.put("boards/pi1", "here", lease=lease)
        with_wait = await (await client.watch("k")).wait(1)
        print(with_wait is None or with_wait.is_stale)
"""


@pytest.mark.slow
def test_programs_pass_a_strict_type_check(tmp_path: Path) -> None:
    program = tmp_path / "program.py"
    program.write_text(PROGRAM)
    options = ["--strict", "--warn-unreachable", "--cache-dir", str(tmp_path / "cache")]
    checked = subprocess.run(
        [sys.executable, "-m", "mypy", *options, str(program)],
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert checked.returncode == 0, checked.stdout
