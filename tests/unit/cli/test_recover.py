"""`raftpi recover`: what it reports, and when it makes a new cluster."""

import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from raftpi.attribution import UNKNOWN
from raftpi.cli.commands import rejoin
from raftpi.command import RECOVERED_INDEX_STEP, Put, Stamp, pack_command
from raftpi.coordination import Lock, RaiseLevel, Transaction, pack_extended
from raftpi.fsck.held_state import read_held_state
from raftpi.kv.leases import unique_id
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.raft.configuration import Member
from raftpi.raft.log import EntryKind, LogEntry
from raftpi.storage.real_disk import RealDisk
from raftpi.storage.store import NodeStorage
from tests.support.fake_client import FakeClient
from tests.unit.cli.conftest import Run
from tests.unit.cli.test_rejoin import BOARDS, config, leading, peer, status
from tests.unit.storage.script import batch, bootstrap_entry, configuration

VOTERS = tuple(Member(replica_id=100 + i, node_id=i, name=name) for i, name in BOARDS.items())


def board(path: Path, node_id: int, key_count: int) -> NodeStorage:
    """Return the open directory of a member of a cluster of three."""
    store = NodeStorage.open(
        disk=RealDisk(),
        directory=str(path),
        node_id=node_id,
        name=BOARDS[node_id],
        mint_replica_id=lambda: 100 + node_id,
    )
    first = replace(bootstrap_entry(), configuration=replace(configuration(), members=VOTERS))
    puts = [
        LogEntry(
            index=index,
            term=1,
            command=pack_command(Stamp(7, index, index, 0), Put(key=b"k%d" % index, value=b"v")),
        )
        for index in range(2, 2 + key_count)
    ]
    store.append((batch(first, term=1),))
    for put in puts:
        store.append((batch(put),))
    return store


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> FakeClient:
    fake = FakeClient()
    monkeypatch.setattr("raftpi.cli.connection.open_client", fake.open)
    return fake


@pytest.fixture
def words(tmp_path: Path, cluster: FakeClient) -> Sequence[str]:
    """Return the command on the board pi1, which has three keys and does not run."""
    board(tmp_path / "data", 1, 3).close()
    return ("recover", "--config", str(config(tmp_path)))


MAKE = ("--new-cluster", "--lost", "pi2", "pi3")


def test_without_arguments_it_only_says_what_is_left(
    words: Sequence[str], run: Run, tmp_path: Path
) -> None:
    before = sorted(tmp_path.rglob("*"))
    code, out, _ = run(*words)
    assert code == 0
    assert f"{tmp_path}/data  pi1      3           4     1  pi1 pi2 pi3" in out
    assert "If 2 of pi1, pi2, pi3 can still start, start them: then nothing is lost" in out
    assert "If 2 of them came back with their old data, they would be a quorum" in out
    assert "sudo raftpi recover --new-cluster --lost pi2 pi3" in out
    assert sorted(tmp_path.rglob("*")) == before


def test_the_new_cluster_begins_with_the_best_directory(
    words: Sequence[str], run: Run, tmp_path: Path
) -> None:
    other = tmp_path / "card of pi2"
    board(other, 2, 5).close()
    code, out, _ = run(*words, str(other))
    assert f"The most complete data is in {other}." in out
    assert f"recover '{other}' --new-cluster" in out
    code, out, err = run(*words, str(other), *MAKE)
    assert code == 0, err
    assert f"5 keys were taken from {other}" in out
    assert f"the old data is saved in {tmp_path}/data/set-aside-1" in out
    assert "next, start it: sudo systemctl start raftpi" in out
    assert "then switch on pi3, and run there: sudo raftpi rejoin --force --start" in out
    held, _ = read_held_state(RealDisk(), str(tmp_path / "data"))
    assert (held.identity.name, held.key_count) == ("pi1", 5)
    assert held.last_index // RECOVERED_INDEX_STEP == 1
    assert held.configuration is not None
    assert [member.name for member in held.configuration.members] == ["pi1"]


def test_a_second_run_changes_nothing(words: Sequence[str], run: Run, tmp_path: Path) -> None:
    assert run(*words, *MAKE)[0] == 0
    before = {path: path.stat().st_mtime_ns for path in tmp_path.rglob("*")}
    code, out, err = run(*words, *MAKE)
    assert code == 0
    assert "pi1 is the only voter of its cluster: nothing was changed" in err
    assert "next, start it" in out
    assert {path: path.stat().st_mtime_ns for path in tmp_path.rglob("*")} == before


@pytest.mark.parametrize(
    ("lost", "reason"),
    [
        ((), "but not this one: pi2 and pi3"),
        (("--lost",), "but not this one: pi2 and pi3"),
        (("--lost", "pi3"), "but not this one: pi2 and pi3"),
        (("--lost", "pi2", "pi3", "pi9"), "pi9 had no vote"),
    ],
)
def test_all_lost_boards_must_be_named(
    words: Sequence[str], run: Run, tmp_path: Path, lost: Sequence[str], reason: str
) -> None:
    code, _, err = run(*words, "--new-cluster", *lost)
    assert code == 1
    assert reason in err
    assert "a quorum of the old cluster" in err
    assert not (tmp_path / "data" / "set-aside-1").exists()


def test_names_may_be_separated_by_commas(words: Sequence[str], run: Run) -> None:
    assert run(*words, "--new-cluster", "--lost", "PI2,pi3")[0] == 0


def test_a_cluster_that_works_is_left_alone(
    words: Sequence[str], run: Run, cluster: FakeClient, tmp_path: Path
) -> None:
    cluster_id = configuration().cluster_id
    cluster.surveyed = [leading(peer(1), peer(3), cluster_id=cluster_id), status(3)]
    assert "The cluster works: pi2 leads it" in run(*words)[1]
    code, _, err = run(*words, *MAKE)
    assert code == 1
    assert "The cluster works: pi2 leads it" in err
    assert not (tmp_path / "data" / "set-aside-1").exists()


def test_a_board_with_old_data_is_told_how_to_join_the_new_cluster(
    words: Sequence[str], run: Run, cluster: FakeClient
) -> None:
    cluster.surveyed = [leading(cluster_id=99)]
    assert "To join it, run `sudo raftpi rejoin --force --start`" in run(*words)[1]
    code, _, err = run(*words, *MAKE)
    assert code == 1
    assert "pi2 leads a cluster to which this data does not belong" in err


def test_a_pod_compares_terms_before_indexes_and_names_the_pods_that_are_silent(
    words: Sequence[str], run: Run, cluster: FakeClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("RAFTPI_KUBERNETES_NAME", "pi")
    cluster.surveyed = [status(2, last_index=3, last_term=2)]
    _, out, err = run(*words)
    assert "Run `raftpi kubernetes offline recover` on pi2" in out
    assert "pi3 did not answer, so the data there was not compared" in err


def test_a_lost_board_that_still_runs_is_named(
    words: Sequence[str], run: Run, cluster: FakeClient
) -> None:
    cluster.surveyed = [status(2, last_index=70, last_term=9)]
    out = run(*words)[1]
    assert "pi2 runs and has more: its last entry is 70." in out
    assert "Run `raftpi recover` on pi2" in out
    code, _, err = run(*words, *MAKE)
    assert code == 1
    assert "pi2 still runs: switch it off first" in err


def test_a_running_daemon_must_be_stopped_first(
    words: Sequence[str], run: Run, tmp_path: Path
) -> None:
    store = NodeStorage.open(
        disk=RealDisk(),
        directory=str(tmp_path / "data"),
        node_id=1,
        name="pi1",
        mint_replica_id=lambda: 1,
    )
    assert run(*words)[0] == 0
    code, _, err = run(*words, *MAKE)
    store.close()
    assert code == 11
    assert "sudo systemctl stop raftpi" in err


@pytest.mark.parametrize(("damaged", "key_count"), [(b"k4", 2), (b"pi2", 0)])
def test_of_a_damaged_directory_the_readable_part_is_used(
    words: Sequence[str], run: Run, tmp_path: Path, damaged: bytes, key_count: int
) -> None:
    segment = max((tmp_path / "data" / "log").iterdir())
    data = bytearray(segment.read_bytes())
    data[data.index(damaged) + 1] ^= 1
    segment.write_bytes(data)
    code, out, _ = run(*words, "--json", str(tmp_path / "nothing"))
    found = json.loads(out)
    [directory] = found["directories"]
    assert directory["keys"] == key_count
    own_names = [one[directory["replica_id"]] for one in directory["voter_sets"]]
    assert own_names == ["pi1"] * bool(key_count)
    assert "fails its checksum" in directory["damage"]
    assert "there is no" in found["unreadable"][str(tmp_path / "nothing")]
    assert (found["best"] is not None, code) == ((True, 0) if key_count else (False, 12))
    code, out, _ = run(*words)
    assert "is damaged, so later entries may be missing" in out
    assert f"raftpi fsck {tmp_path}/data" in out


def test_an_interrupted_run_is_finished(
    words: Sequence[str], run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupt(*_: object, **__: object) -> str:
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr("raftpi.recovery.new_cluster.set_aside", interrupt)
        code, _, err = run(*words, *MAKE)
    assert (code, err) == (130, "raftpi: interrupted. To continue, run the same command again\n")
    code, _, err = run(*words)
    assert code == 12
    assert "To finish it, run there: sudo raftpi recover --new-cluster" in err
    code, out, _ = run(*words, *MAKE)
    assert code == 0
    assert "pi1 is a cluster of its own" in out
    assert read_held_state(RealDisk(), str(tmp_path / "data"))[0].key_count == 3


def test_rejoin_keeps_the_only_copy_of_the_data(
    words: Sequence[str],
    run: Run,
    cluster: FakeClient,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """On the other boards, the command is the same."""
    monkeypatch.setattr(rejoin, "ELECTION_TIMEOUT_S", 0.01)
    assert run(*words, *MAKE)[0] == 0
    again = ("rejoin", "--force", "--timeout", "0.05", "--config", str(config(tmp_path)))
    code, _, err = run(*again)
    assert code == 4
    assert "pi1 is the only member of its cluster" in err
    assert not (tmp_path / "data" / "set-aside-2").exists()
    cluster.surveyed = [leading()]  # another board has become a new cluster, too
    run(*again)
    assert (tmp_path / "data" / "set-aside-2").exists()


def test_rejoin_adds_a_node_that_the_cluster_does_not_know(
    run: Run, cluster: FakeClient, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked: list[tuple[str, int | str]] = []
    fresh = status(1, condition="lost_memory", role="none", standing="none", replica_id=555)
    cluster.surveyed = [fresh, leading()]

    def change(verb: str, node: int | str) -> None:
        asked.append((verb, node))
        cluster.surveyed = [status(1, replica_id=555), leading(peer(1, replica_id=555))]

    monkeypatch.setattr(cluster, "change_members", change, raising=False)
    monkeypatch.setattr(rejoin, "POLL_S", 0.001)
    assert run("rejoin", "--config", str(config(tmp_path)))[0] == 0
    assert asked == [("add", 1)]


def test_rejoin_leaves_a_running_member_alone(
    words: Sequence[str], run: Run, cluster: FakeClient, tmp_path: Path
) -> None:
    lock = RealDisk().lock(str(tmp_path / "data" / "lock"))
    cluster.surveyed = [status(1), leading(peer(1), peer(3))]
    code, out, err = run("rejoin", "--force", *words[1:])
    lock.release()
    assert code == 0
    assert "runs as a member of the cluster: nothing was changed" in err
    assert "has a vote" in out


# --- an entry that cannot be applied --------------------------------------------------------

BEFORE = "--before-failed-entry"


def break_entry(monkeypatch, broken_index):
    """Let the state machine fail at this entry, after it has changed its key."""
    apply_all = KeyValueMachine.apply_all

    def failing(machine, index, commands):
        results = apply_all(machine, index, commands)
        if index <= broken_index < index + len(commands):
            raise KeyError(0)
        return results

    monkeypatch.setattr(KeyValueMachine, "apply_all", failing)


def test_the_state_before_a_failed_entry_is_used_only_on_request(words, run, tmp_path, monkeypatch):
    break_entry(monkeypatch, 3)
    data, shorter = tmp_path / "data", tmp_path / "card of pi2"
    board(shorter, 2, 1).close()
    before = sorted(tmp_path.rglob("*"))
    for command in (
        words,
        (*words, *MAKE),
        (*words, str(shorter), *MAKE),
        ("export", "--directory", str(data)),
    ):
        code, out, err = run(*command)
        assert (code, out) == (12, "")
        assert f"log entry 3 of {data} cannot be applied (KeyError: 0)" in err
        assert f"add {BEFORE} to use the state before it: then 2 entries are lost" in err
    [held] = json.loads(run(*words, "--json")[1])["directories"]
    assert held["failed_entry"] == {"index": 3, "lost_count": 2, "reason": "KeyError: 0"}
    code, out, err = run("export", "--directory", str(data), BEFORE)
    assert (code, [json.loads(line)["key"] for line in out.splitlines()]) == (0, ["k2"])
    assert "2 entries are lost" in err
    assert f"3. sudo raftpi recover --new-cluster {BEFORE} --lost pi2 pi3" in run(*words, BEFORE)[1]
    assert sorted(tmp_path.rglob("*")) == before
    code, _, err = run(*words, BEFORE, *MAKE)
    assert code == 0
    assert "2 entries are lost" in err
    held, machine = read_held_state(RealDisk(), str(data))
    assert [item.key for item in machine.lasting_items()] == [b"k2"]
    assert (held.failed, held.last_index // RECOVERED_INDEX_STEP) == (None, 1)


@pytest.mark.parametrize("failed_index", [2, 4, 6])
@pytest.mark.parametrize(("level", "has_key"), [(2, False), (3, False), (3, True)])
def test_locks_in_lost_entries_delay_those_of_the_new_cluster(
    run, cluster, tmp_path, monkeypatch, failed_index, level, has_key
):
    """The feature level and the lease may each be before or after the entry that fails."""
    put = Put(key=b"k", value=b"v")
    lease = 5 if level == 2 or has_key else unique_id(configuration().cluster_id, 5)
    commands = {
        2: put,
        3: RaiseLevel(level=level),
        4: put,
        5: Transaction(ttl_ms=150_000, operations=(put,) if has_key else ()),
        6: put,
        7: Lock(name=b"heater", lease=lease),
        8: Transaction(ttl_ms=900_000),  # it requests no lock
    }
    store = board(tmp_path / "data", 1, 0)
    for index, command in commands.items():
        stamp = None if isinstance(command, RaiseLevel) else Stamp(7, index, index, 0)
        kind, pack = (
            (EntryKind.COMMAND, pack_command)
            if command is put
            else (EntryKind.EXTENDED, pack_extended)
        )
        attribution = UNKNOWN if level == 3 and index > 3 else b""
        entry = LogEntry(index=index, term=1, kind=kind, command=attribution + pack(stamp, command))
        store.append((batch(entry),))
    store.close()
    break_entry(monkeypatch, failed_index)
    assert run("recover", "--config", str(config(tmp_path)), BEFORE, *MAKE)[0] == 0
    held, machine = read_held_state(RealDisk(), str(tmp_path / "data"))
    assert held.last_index // RECOVERED_INDEX_STEP == 1
    assert (machine.level, machine.longest_ttl_ms) == (3, 150_000)
    assert machine.lease_ttls()[machine.all_locks_lease] >= 150_000_000


def test_the_only_voter_goes_on_from_its_snapshot_after_a_failed_entry(
    words, run, tmp_path, monkeypatch
):
    assert run(*words, *MAKE)[0] == 0
    data = str(tmp_path / "data")
    held, _ = read_held_state(RealDisk(), data)
    index = held.last_index + 1
    put = pack_command(Stamp(8, 1, 1, held.last_index), Put(key=b"new", value=b"v"))
    store = NodeStorage.open(
        disk=RealDisk(), directory=data, node_id=1, name="pi1", mint_replica_id=lambda: 1
    )
    store.append((batch(LogEntry(index=index, term=held.term, command=put)),))
    store.close()
    break_entry(monkeypatch, index)
    assert f"2. sudo raftpi recover --new-cluster {BEFORE}\n" in run(*words, BEFORE)[1]
    code, _, err = run(*words, "--new-cluster", BEFORE)
    assert code == 0
    assert "1 entry is lost" in err
    held, _ = read_held_state(RealDisk(), data)
    assert (held.failed, held.key_count) == (None, 3)


def test_the_option_for_a_failed_entry_loses_nothing_without_one(words, run, tmp_path):
    code, out, err = run("export", "--directory", str(tmp_path / "data"), BEFORE)
    assert (code, len(out.splitlines())) == (0, 3)
    assert "lost" not in err
    assert run("export", BEFORE)[0] == 2


def test_the_highest_bounds_of_the_operator_count(words, run, tmp_path) -> None:
    bounds = ["--longest-ttl", "19", "--longest-ttl", "950ms"]
    bounds += ["--min-revision", str(5 * RECOVERED_INDEX_STEP), "--min-revision", "3"]
    assert run(*words, *bounds)[0] == run(*words, "--longest-ttl", "1e300", *MAKE)[0] == 2
    code, out, _ = run(*words, *bounds, *MAKE, "--json")
    made = json.loads(out)
    assert (code, made["revision"] // RECOVERED_INDEX_STEP, made["lock_pause_ms"]) == (0, 6, 20_000)
