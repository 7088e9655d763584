"""Real daemons, and client keys with rights."""

import asyncio
import json
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from raftpi.cli.arguments import MODULES
from raftpi.cli.main import main
from raftpi.client import AsyncClient, Client
from raftpi.errors import LockLost, PermissionDenied, Unavailable
from raftpi.transport.keys import TrustedNode, make_key_pair, read_trust, write_trust
from tests.integration.cluster.guarded import GuardedCluster
from tests.support.ports import closed_endpoint
from tests.support.waiting import wait_until

RIGHTS = {
    "write": 'write = ["in/"]',
    "read": 'read = ["in/"]',
    "other": 'write = ["out/"]',
    "none": "",
}
ADMIN = {"anna"}
ROLES = {*ADMIN, "bob"}
WRITERS = {*ROLES, "write"}
READERS = {*WRITERS, "read"}
ALL = {*READERS, "other"}
LINE = '{"key": "in/line", "value": "1"}\n'
# The words, standard input, and the keys with which it works.
COMMANDS = [
    ("put in/k 1", "", WRITERS),
    ("put in/ttl 1 --ttl 60s", "", WRITERS),
    ("ttl in/ttl", "", READERS),
    ("get in/k", "", READERS),
    ("get in/k --stale", "", READERS),
    ("cas in/k 1 1", "", WRITERS),
    ("history in/k", "", WRITERS),
    ("history --prefix in", "", ROLES),
    ("revert in/k", "", WRITERS),
    ("forget in/gone", "", ADMIN),
    ("list in/", "", READERS),
    ("list", "", ROLES),
    ("delete --prefix in/gone", "", WRITERS),
    ("txn", '{"operations": [{"op": "set", "key": "in/t", "value": "1"}]}', WRITERS),
    ("export in/", "", READERS),
    ("export", "", ROLES),
    ("import", LINE, WRITERS),
    ("backup all.jsonl", "", ROLES),
    ("restore all.jsonl --prefix in/k", "", WRITERS),
    ("lock in/lock true", "", WRITERS),
    ("once --calendar daily job true", "", ROLES),
    ("locks in/", "", READERS),
    ("status", "", ALL),
    ("member list", "", ALL),
    ("upgrade status", "", ALL),
    ("identify pi1", "", ROLES),
    ("transfer", "", ADMIN),
]
# Those that do not end by themselves, or take long. They are only run with keys that are denied.
DENIED_COMMANDS = [
    ("watch in/", READERS),
    ("chaos partition --for 1", ADMIN),
    ("show", ROLES),
]
# They work on this computer or on a board, or only ask for the members and their status.
OTHER_COMMANDS = {
    *("demo", "cluster", "node", "web", "discover", "fsck", "rejoin", "recover", "led", "doctor"),
    "strip",
    *("keys", "web-token", "sim", "search", "help", "version", "completion"),
    *("ready", "kubernetes", "notify", "one-board"),
}


@pytest.fixture
def guarded(tmp_path: Path) -> Iterator[GuardedCluster]:
    cluster = GuardedCluster(tmp_path)
    cluster.write_rights(**RIGHTS)
    cluster.start()
    yield cluster
    cluster.stop()


def trust_an_absent_node(cluster, *clients):
    """Add a node to the files of these clients that is no member, and so refuses nobody."""
    trust, public, nowhere = cluster.trust(), make_key_pair().public, closed_endpoint()
    absent = TrustedNode(id=9, name="pi9", client=nowhere, status=closed_endpoint(), public=public)
    for name in clients:
        path = cluster.key_file(name).with_name("trusted.toml")
        write_trust(path, replace(read_trust(path), nodes=(*trust.nodes, absent)))


def connect(guarded: GuardedCluster, name: str) -> Client:
    return Client(key=guarded.key_file(name), timeout_s=20)


def reload(guarded: GuardedCluster, **rights: str) -> None:
    def counts() -> list[int]:
        return [guarded.log(i).count("has reloaded the trusted keys") for i in guarded.nodes]

    guarded.write_rights(**rights)
    wanted = [count + 1 for count in counts()]
    for node_id in guarded.nodes:
        guarded.reload(node_id)
    wait_until(lambda: counts() == wanted, "all nodes have reloaded")


def test_a_key_works_within_its_rights_until_they_are_taken_away(guarded: GuardedCluster) -> None:
    with (
        connect(guarded, "anna") as anna,
        connect(guarded, "bob") as bob,
        connect(guarded, "write") as writer,
        connect(guarded, "read") as reader,
    ):
        writer.put("in/k", "1", ttl_s=60)
        with writer.lease(ttl_s=60) as lease, writer.lock("in/lock"):
            writer.put("in/leased", "1", lease=lease)
            assert [lock.name for lock in reader.locks("in/")] == [b"in/lock"]
        assert [entry.key for entry in reader.list("in/")] == [b"in/k"]
        for number in range(20):
            with pytest.raises(PermissionDenied, match="the key read has no right to write 'in/"):
                reader.put("in/" + "x" * number, "2")
        journal = "".join(guarded.log(i) for i in guarded.nodes)
        assert 10 <= journal.count("denies a request: the key read has no right to write") <= 20

        wait_until(lambda: len(anna.status()) == 3, "all nodes run")
        watches = [client.watch("in/") for client in (writer, reader, bob, anna)]
        anna.put("in/k", "2")
        for watch in watches:
            assert watch.wait(timeout_s=20).changes[0].value == b"2"
        # One is narrowed, one is removed, and one had a role, and still is in trusted.toml.
        reload(guarded, write='write = ["in/x"]', bob='read = ["out/"]')
        anna.put("in/k", "3")
        assert watches.pop().wait(timeout_s=20).changes[0].value == b"3"
        for watch in watches:
            with pytest.raises(PermissionDenied):
                watch.wait(timeout_s=20)
        warning = "the key bob of rights.toml is also in trusted.toml"
        wait_until(lambda: warning in guarded.log(1), "pi1 warns")
        for _ in range(3):  # none of them is only counted
            reload(guarded, write='write = ["in/x"]')
        assert guarded.log(1).count("the trusted keys; keys with rights: 1") == 3
    with (
        Client(key=guarded.key_file("read"), timeout_s=0.5) as removed,
        pytest.raises(Unavailable),
    ):
        removed.get("in/k")


@pytest.mark.slow
@pytest.mark.alone
def test_a_get_on_a_board_ends_with_the_right_of_its_key(guarded: GuardedCluster) -> None:
    def is_denied_by_own_node() -> bool:
        with pytest.raises(PermissionDenied):
            bob.get("in/k")
        return "the key bob has no right to read" in guarded.log(2)

    with connect(guarded, "anna") as anna:
        anna.put("in/k", "1")
        # The socket of a leader gets all requests. A busy machine could cause another election.
        anna.transfer("pi1")
    endpoints = [f"ipc://{guarded.home(2)}/run/client.sock", guarded.endpoint(1, "client")]
    with Client(endpoints, key=guarded.key_file("bob"), timeout_s=20) as bob:
        assert {bob.get("in/k").value for _ in range(5)} == {b"1"}
        reload(guarded, bob='read = ["out/"]')
        wait_until(is_denied_by_own_node, "pi2 denies a get")


@pytest.mark.slow
def test_an_election_is_kept_by_renewals_until_the_right_is_gone(guarded: GuardedCluster) -> None:
    async def stand() -> None:
        async with (
            AsyncClient(key=guarded.key_file("write"), timeout_s=20) as writer,
            AsyncClient(key=guarded.key_file("read"), timeout_s=20) as reader,
            await writer.election("in/boss", ttl_s=2).stand("me") as held,
        ):
            assert (await reader.election("in/boss").leader()).value == b"me"
            with pytest.raises(PermissionDenied):
                await reader.election("in/boss").stand("you")
            assert not await held.wait_lost(timeout_s=3)
            reload(guarded, write='write = ["out/"]')
            await held.wait_lost(timeout_s=20)

    with pytest.raises(LockLost, match="needs the right to write"):
        asyncio.run(stand())


@pytest.mark.slow
def test_watches_end_if_the_nodes_restart_without_their_key(guarded: GuardedCluster) -> None:
    trust_an_absent_node(guarded, "read", "write")

    def restart() -> None:
        guarded.stop()
        guarded.write_rights()
        guarded.start()

    async def follow(watch) -> None:
        async for event in watch:
            assert event.is_stale

    async def watch_twice() -> None:
        with connect(guarded, "write") as writer, writer.watch("in/") as blocking:
            async with (
                AsyncClient(key=guarded.key_file("read"), timeout_s=20) as reader,
                reader.watch("in/", after=writer.put("in/k", "1") - 1) as watch,
            ):
                assert blocking.wait(20).changes == (await watch.wait(20)).changes
                restart()
                with pytest.raises(PermissionDenied, match="no node accepts this key"):
                    await asyncio.wait_for(follow(watch), 30)
                with pytest.raises(PermissionDenied, match="no node accepts this key"):
                    [blocking.wait(20) for _ in ("stale", "denied")]

    asyncio.run(watch_twice())


def test_every_command_has_a_row() -> None:
    named = {row[0].split()[0] for row in (*COMMANDS, *DENIED_COMMANDS)}
    assert named | OTHER_COMMANDS == set(MODULES)


@pytest.mark.slow
def test_commands_work_with_just_the_right_that_they_need(
    guarded: GuardedCluster,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    def run(name: str, words: str, text: str) -> tuple[int, str]:
        timeout = "0.2" if name == "none" else "20"
        options = ["--key", str(guarded.key_file(name)), "--timeout", timeout]
        if words.startswith(("lock ", "once ")):  # they start processes
            words = words.replace("lock ", f"lock --wait {timeout} ", 1)
            command = [sys.executable, "-m", "raftpi", *options]
            done = subprocess.run(
                [*command, *words.split()], capture_output=True, text=True, check=False
            )
            return done.returncode, done.stderr
        Path("input").write_text(text)
        with Path("input").open() as file:
            monkeypatch.setattr(sys, "stdin", file)
            return main([*options, *words.split()]), capsys.readouterr().err

    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    wrong = []
    with connect(guarded, "anna") as anna:
        anna.put("out/k", "1", ttl_s=600)
        rows = [(words, text, ALL | {"none"}, good) for words, text, good in COMMANDS]
        rows += [(words, "", ALL - good, good) for words, good in DENIED_COMMANDS]
        for words, text, names, good in rows:
            for name in sorted(names):
                if words.startswith(("delete", "import", "restore", "revert")):  # they need work
                    anna.delete("in/line")
                    anna.put("in/gone", "")
                    anna.put("in/k", words)
                code, said = run(name, words, text)
                is_denied = code == 1 and ("right" in said or "an admin" in said)
                if not (code == 0 if name in good else code > 0 if name == "none" else is_denied):
                    wrong.append((words, name, code, said))
    assert not wrong, "\n".join(map(str, wrong))
    code, said = run("read", "backup some.jsonl", "")
    assert code == 1
    assert said.startswith("raftpi: the key read has no right to read all keys (refused by pi")
    assert sorted(path.name for path in Path().iterdir()) == ["all.jsonl", "input"]


@pytest.mark.slow
def test_import_and_restore_need_only_the_right_to_write_their_keys(
    guarded: GuardedCluster, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    def run(name: str, *words: str) -> tuple[int, str]:
        code = main(["--key", str(guarded.key_file(name)), "--timeout", "20", *words])
        said = capsys.readouterr()
        return code, (said.err if code else said.out).splitlines()[-1]

    def load(name: str, *keys: str) -> tuple[int, str]:
        file = tmp_path / "lines"
        file.write_text("".join(LINE.replace("in/line", key) for key in keys))
        return run(name, "import", str(file))

    backup = str(tmp_path / "all.jsonl")
    with connect(guarded, "anna") as anna:
        wait_until(lambda: len(anna.status()) == 3, "all nodes run")
        two = 'write = ["sa/", "sb/", "t"]'
        reload(guarded, write=two, read=two + '\nread = ["*"]')
        assert load("write", "sa/1", "sb/1", "t") == (0, "3 keys written")
        assert load("write", "sa/1", "sb/1", "sb/2") == (0, "1 key written")
        for name in ("write", "read"):
            code, said = load(name, "sa/long", "sc/1", "sc/2", "t")
            assert code == 1
            assert said.startswith(f"raftpi: the key {name} has no right to write 'sc/1' (refused")
            assert said.endswith("). Nothing was changed")
        assert anna.get("sa/long") is None
        assert main(["--key", str(guarded.key_file("anna")), "backup", backup]) == 0
        anna.put("sb/new", "1")
        said = run("write", "restore", backup, "--delete", "--prefix", "sa/", "--prefix", "sb/")
        assert said == (0, "0 keys written, 1 deleted")
        (tmp_path / "site").mkdir()
        (tmp_path / "site/1").write_text("new")
        words = ("import", str(tmp_path / "site"), "--delete", "--prefix")
        assert run("read", *words, "sc/", "--dry-run") == (0, "would write 1 key")
        assert "no right to write 'sc/1'" in run("read", *words, "sc/")[1]
        assert (run("write", *words, "sa/")[0], anna.get("sa/1").text) == (0, "new")
        anna.put("sb/code", "1234", ttl_s=3600)
        wait_until(lambda: anna.ttl("sb/code").left_s < 3599, "a second of the TTL is over")
        assert 0 < json.loads(run("write", "export", "sb/code")[1])["left_ms"] <= 3_599_000


@pytest.mark.slow
def test_removed_keys_learn_why_their_watches_and_locks_end(guarded: GuardedCluster) -> None:
    with (
        connect(guarded, "bob") as bob,
        connect(guarded, "write") as writer,
        connect(guarded, "read") as reader,
    ):
        wait_until(lambda: len(bob.status()) == 3, "all nodes run")
        with pytest.raises(PermissionDenied, match="lock in/lock: the key read has no right"):
            reader.lock("in/lock").acquire()
        watch = bob.watch("in/")
        bob.put("in/k", "1")
        assert watch.wait(20).changes
        held = writer.lock("in/lock", ttl_s=6)
        held.acquire()
        for node_id in guarded.nodes:
            guarded.write_trust(node_id, replace(guarded.trust(), clients=()))
        reload(guarded)
        with pytest.raises(PermissionDenied, match="the key bob is no longer trusted"):
            watch.wait(20)
        assert held.wait_lost(20)
        with pytest.raises(LockLost, match=r"no node accepts this key|has no rights"):
            held.check()


@pytest.mark.slow
def test_a_stale_watch_does_not_recover_without_its_right(guarded: GuardedCluster) -> None:
    with connect(guarded, "write") as writer, writer.watch("in/") as watch:
        writer.put("in/k", "1")
        assert watch.wait(20).changes
        guarded.stop()
        assert watch.wait(20).is_stale
        guarded.write_rights(write='write = ["out/"]')
        guarded.start()
        with pytest.raises(PermissionDenied, match="no right to read 'in/'"):
            watch.wait(20)
