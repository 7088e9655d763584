"""The first release refuses data of feature level 2, and neither skips, changes nor deletes it.

Nothing can be done about the release any more, so these tests show what everybody may rely on who
goes back to it.
"""

import json
from pathlib import Path

import pytest

from raftpi.coordination import FEATURE_LEVEL, RaiseLevel, pack_extended
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.node.snapshots import framed
from raftpi.node.startup import restore_machine
from raftpi.raft.log import EntryKind, LogEntry
from raftpi.raft.messages import AppendEntries, InstallSnapshot
from raftpi.storage.disk import SECTOR_BYTES
from raftpi.storage.real_disk import RealDisk
from raftpi.transport.peer_protocol import pack_frame
from tests.integration.compatibility.versions import FIRST_RELEASE, Version
from tests.support.ports import free_ports
from tests.unit.storage.format_1 import put
from tests.unit.storage.script import (
    CLUSTER_ID,
    NAME,
    NODE_ID,
    REPLICA_ID,
    State,
    batch,
    bootstrap_entry,
    command,
    do_all_maintenance,
    extended,
    open_store,
    state_of,
)
from tests.unit.storage.snapshot_script import meta, noting

pytestmark = pytest.mark.parametrize("commit", [FIRST_RELEASE])

CONFIG = f"""\
[node]
id = {NODE_ID}
data = "DIRECTORY/data"
runtime = "DIRECTORY/run"
[[member]]
id = {NODE_ID}
name = "{NAME}"
peer = "tcp://127.0.0.1:PORT1"
client = "tcp://127.0.0.1:PORT2"
status = "tcp://127.0.0.1:PORT3"
"""
DAMAGED, NEWER = 12, 15
LOGS = {
    "the last entry": [[command(2, 1)], [extended(3, 1)]],
    "in the middle": [[command(2, 1)], [extended(3, 1)], *([command(n, 1)] for n in range(4, 9))],
    "in one batch with others": [[command(2, 1), extended(3, 1), command(4, 1)], [command(5, 1)]],
    "many": [[extended(index, 1)] for index in range(2, 40)],
}


def contents(directory: Path) -> dict[str, bytes]:
    return {
        str(path.relative_to(directory)): path.read_bytes()
        for path in directory.rglob("*")
        if path.is_file() and path.name != "lock"
    }


def write_log(directory: Path, batches: list[list[LogEntry]]) -> State:
    """Write a log, and return what it contains."""
    store = open_store(RealDisk(), str(directory), segment_bytes=8 * SECTOR_BYTES)
    steps = [(batch(bootstrap_entry(), term=1),), *((batch(*entries),) for entries in batches)]
    state = State()
    for step in steps:
        store.append(step)
        state = state.after(step)
    store.close()
    return state


@pytest.mark.parametrize(
    ("name", "is_torn"),
    [
        *(pytest.param(name, False, marks=pytest.mark.soak) for name in LOGS),
        ("in the middle", True),
    ],
)
def test_a_node_refuses_the_log_and_changes_nothing(
    release: Version, tmp_path: Path, name: str, is_torn: bool
) -> None:
    data = tmp_path / "data"
    batches = LOGS[name]
    state = write_log(data, batches)
    if is_torn:
        # A power cut interrupted the next batch: its last sector was never written.
        last = state.entries[-1].index + 1
        write_more(data, command(last, 1, bytes(2 * SECTOR_BYTES)))
        newest = max((data / "log").iterdir())
        written = newest.read_bytes()
        end = -(-len(written.rstrip(b"\0")) // SECTOR_BYTES)
        newest.write_bytes(written[: (end - 1) * SECTOR_BYTES].ljust(len(written), b"\0"))
    before = contents(data)

    assert "is of kind 4, which is not known here; install that newer raftpi" in start(
        release, tmp_path, NEWER
    )
    # The user may try a repair then.
    assert release.end("-m", "raftpi", "fsck", "--repair", str(data)).returncode == NEWER
    assert contents(data) == before

    store = open_store(RealDisk(), str(data))
    store.close()
    assert state_of(store.recovered) == state


def write_more(directory: Path, entry: LogEntry) -> None:
    store = open_store(RealDisk(), str(directory), segment_bytes=8 * SECTOR_BYTES)
    store.append((batch(entry),))
    store.close()


def start(release: Version, directory: Path, exit_code: int) -> str:
    """Start a node of the release, and return what it prints before it ends with this code."""
    text = CONFIG.replace("DIRECTORY", str(directory))
    for name, port in zip(("PORT1", "PORT2", "PORT3"), free_ports(3), strict=True):
        text = text.replace(name, str(port))
    config = directory / "raftpi.toml"
    config.write_text(text, encoding="utf-8")
    done = release.end("-m", "raftpi", "node", "--config", str(config))
    assert done.returncode == exit_code, done.stderr
    return done.stderr


@pytest.mark.slow
def test_a_node_refuses_the_snapshot_and_loses_nothing(release: Version, tmp_path: Path) -> None:
    """The log has only old entries again: the others are in the snapshots."""
    data = tmp_path / "data"
    store = open_store(RealDisk(), str(data), segment_bytes=4 * SECTOR_BYTES)
    store.append([batch(bootstrap_entry(), term=1)])
    machine = KeyValueMachine()
    for index in range(2, 40):
        entry = put(index, 1, f"key {index % 7}", "x" * 300)
        if index == 2:
            level = pack_extended(None, RaiseLevel(level=FEATURE_LEVEL))
            entry = LogEntry(index=index, term=1, kind=EntryKind.EXTENDED, command=level)
            machine.apply_extended(index, 1, level)
        else:
            machine.apply(index, entry.command)
        store.append([batch(entry)])
        if index in (20, 30):
            view, file = machine.view(), store.begin_snapshot(meta(index, 1), received=False)
            while block := view.next_block(200):
                file.write(framed(block))
            file.finish()
            store.append([noting(meta(index, 1))])
            do_all_maintenance(store)
    store.close()
    expected = restored(data)
    assert b"".join(contents(data).values()).count(level) == 0

    for _ in range(2):
        printed = start(release, tmp_path, DAMAGED)
        assert "has form 2, and this raftpi reads form 1: install the version that wrote" in printed
        assert release.end("-m", "raftpi", "fsck", "--repair", str(data)).returncode == 0
    assert restored(data) == expected == (machine.digest(), 1)


def restored(directory: Path) -> tuple[int, int]:
    """Start with the directory as today's daemon does. Return a digest of all data, and the term.

    The log after the snapshot must have only entries that the release knows.
    """
    store = open_store(RealDisk(), str(directory), segment_bytes=4 * SECTOR_BYTES)
    machine = restore_machine(KeyValueMachine(), store)
    for entry in store.recovered.entries:
        assert entry.kind is EntryKind.COMMAND
        machine.apply_all(entry.index, [entry.command])
    store.close()
    return machine.digest(), store.recovered.hard_state.term


UNPACK = """
import json, sys
from raftpi.errors import ProtocolError
from raftpi.transport.codec import unpack_frame
for frame in json.load(open(sys.argv[1])):
    try:
        print(len(unpack_frame(bytes.fromhex(frame)).message.entries))
    except ProtocolError as error:
        print(error)
"""


def test_a_message_with_such_an_entry_is_refused_as_a_whole(
    release: Version, tmp_path: Path
) -> None:
    plain, new = command(2, 1), extended(3, 1)
    large = extended(2, 1, bytes(1 << 20))
    frames = [
        pack_frame(
            CLUSTER_ID,
            AppendEntries(
                sender=2,
                receiver=REPLICA_ID,
                term=1,
                prev_log_index=1,
                prev_log_term=1,
                commit_index=1,
                entries=entries,
            ),
        ).hex()
        for entries in ((plain,), (plain, new), (new,), (plain, new, command(4, 1)), (large,))
    ]
    path = tmp_path / "frames.json"
    path.write_text(json.dumps(frames), encoding="utf-8")
    printed = release.run("-c", UNPACK, str(path)).splitlines()
    assert printed[0] == "1"
    assert [line.split(" has ")[1] for line in printed[1:]] == ["term 1 and kind 4"] * 4


RECEIVE = """
import sys
from raftpi.kv.machine import Machine
from raftpi.node.snapshots import NodeSnapshots
from raftpi.transport.codec import unpack_frame
snapshots = NodeSnapshots(None, None)
snapshots.receive(unpack_frame(bytes.fromhex(sys.argv[1])).message, Machine(), 0)
print(snapshots.garbage_count, *[type(job).__name__ for job in snapshots.take_jobs()])
"""


@pytest.mark.parametrize(
    ("level", "expected"),
    [(1, "0 BeginSnapshot WriteSnapshot FinishSnapshot"), (FEATURE_LEVEL, "1 DiscardSnapshot")],
)
def test_a_snapshot_from_the_leader_is_not_written(
    release: Version, level: int, expected: str
) -> None:
    machine = KeyValueMachine()
    if level > 1:
        machine.apply_extended(2, 1, pack_extended(None, RaiseLevel(level=level)))
    machine.apply(3, put(3, 1, "key", "value").command)
    view = machine.view()
    data = b"".join(framed(block) for block in iter(lambda: view.next_block(1000), b""))
    message = InstallSnapshot(
        sender=2,
        receiver=REPLICA_ID,
        term=1,
        snapshot=meta(3, 1),
        size_bytes=len(data),
        offset_bytes=0,
        data=data,
    )
    frame = pack_frame(CLUSTER_ID, message).hex()
    assert release.run("-c", RECEIVE, frame).strip() == expected
