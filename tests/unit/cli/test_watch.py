"""`raftpi watch` with a fake client. tests/integration/cluster has real ones."""

import json
import os
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftpi.coordination import KeyChange
from raftpi.errors import Unavailable
from tests.support.fake_client import FakeClient
from tests.support.forking import FORKS_WITH_THREADS
from tests.unit.cli.conftest import Run

pytestmark = FORKS_WITH_THREADS

PUT = KeyChange(key=b"room/a", value=b"two\nlines", revision=57)
DELETED = KeyChange(key=b"room/b", value=None, revision=57)
EXPIRED = KeyChange(key=b"room/\xff", value=None, revision=58, is_expired=True)
TOO_LONG = (
    "raftpi: RAFTPI_CHANGED_VALUE is not set for long: it would be too long or have a zero byte. "
    "Read standard input, or use --file\n"
)


def event(revision: int, *changes: KeyChange, **flags: bool) -> SimpleNamespace:
    return SimpleNamespace(
        revision=revision,
        changes=changes,
        locks=(),
        is_reset=flags.get("is_reset", False),
        is_stale=flags.get("is_stale", False),
    )


def test_a_line_for_each_change(client: FakeClient, run: Run) -> None:
    client.events = [event(57, PUT, DELETED), event(58, EXPIRED), event(60, PUT, is_reset=True)]
    assert run("watch", "room/", "--after", "56") == (
        0,
        "57\tput\troom/a\ttwo\\nlines\n57\tdelete\troom/b\n58\texpire\troom/\\xff\n"
        "60\treset\n57\tput\troom/a\ttwo\\nlines\n",
        "",
    )
    assert client.watched == (b"room/", 56)
    run("watch")
    assert client.watched == (b"", None)


def test_exact_watches_one_key(client, run):
    run("watch", "heating")
    assert not client.is_watch_exact
    run("watch", "--exact", "heating")
    assert (client.watched, client.is_watch_exact) == ((b"heating", None), True)
    assert run("watch", "--exact") == (2, "", "raftpi: --exact needs a key\n")


def test_json_has_all_changes_of_a_revision_in_a_line(client: FakeClient, run: Run) -> None:
    client.events = [event(57, PUT, DELETED), event(58, EXPIRED)]
    code, out, _ = run("watch", "--json")
    first, second = map(json.loads, out.splitlines())
    assert (code, first) == (
        0,
        {
            "revision": 57,
            "changes": [
                {"key": "room/a", "value": "two\nlines", "revision": 57},
                {"key": "room/b", "revision": 57, "deleted": True},
            ],
            "reset": False,
            "stale": False,
        },
    )
    assert second["changes"][0]["expired"]


def test_a_lost_majority_and_its_end_are_told(client: FakeClient, run: Run) -> None:
    client.events = [event(57, is_stale=True), event(57), event(57, PUT)]
    code, out, err = run("watch")
    assert (code, out) == (0, "57\tput\troom/a\ttwo\\nlines\n")
    assert err == (
        "raftpi: no node has contact to a quorum: newer changes may be missing\n"
        "raftpi: the quorum is back: no change is missing\n"
    )


def test_no_change_is_said_to_be_missing_before_all_have_come(client: FakeClient, run: Run) -> None:
    client.events = [event(56, is_stale=True), event(57, PUT)]
    assert "the quorum is back" not in run("watch")[2]


def test_the_last_known_keys_are_marked_in_the_output(client: FakeClient, run: Run) -> None:
    client.events = [event(57, is_reset=True, is_stale=True), event(60, is_reset=True)]
    _, output, notes = run("watch", "--after", "0", "--stale")
    assert client.is_watch_stale
    assert output == "57\treset\tstale\n60\treset\n"
    assert notes.endswith("raftpi: the quorum is back\n")


def test_a_file_does_not_follow_the_last_known_value(run: Run, tmp_path: Path) -> None:
    code, _, err = run("watch", "hosts", "--file", str(tmp_path / "hosts"), "--stale")
    assert code == 2
    assert "--file cannot be used with --stale" in err


def test_a_program_waits_for_the_current_keys(client: FakeClient, run: Run, tmp_path: Path) -> None:
    client.events = [event(0, is_stale=True), event(60, is_reset=True)]
    log = tmp_path / "log"
    run("watch", "--after", "0", "--exec", f"echo $RAFTPI_CHANGED_REVISION >> {log}")
    assert log.read_text() == "60\n"
    assert not client.is_watch_stale


def test_a_program_runs_for_each_change_and_its_failure_is_told(
    client: FakeClient, run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("RAFTPI_CHANGED_VALUE", "old")
    long = KeyChange(key=b"long", value=b"x" * 200_000, revision=59)
    client.events = [event(57, PUT, DELETED), event(60, long, is_reset=True)]
    variables, documents = tmp_path / "variables", tmp_path / "documents"
    script = (
        "echo $RAFTPI_CHANGE $RAFTPI_CHANGED_REVISION $RAFTPI_CHANGED_KEY "
        f"${{RAFTPI_CHANGED_VALUE-none}} >> {variables}; cat >> {documents}; "
        "[ $RAFTPI_CHANGE != delete ]"
    )
    assert run("watch", "--exec", script) == (
        0,
        "",
        "raftpi: the program ended with exit code 1 for: 57 delete room/b\n" + TOO_LONG,
    )
    assert variables.read_text().splitlines() == [
        "put 57 room/a two lines",
        "delete 57 room/b none",
        "reset 60 none",
        "put 59 long none",
    ]
    assert [json.loads(line) for line in documents.read_text().splitlines()] == [
        {"key": "room/a", "value": "two\nlines", "revision": 57},
        {"key": "room/b", "revision": 57, "deleted": True},
        {"revision": 60, "reset": True},
        {"key": "long", "value": "x" * 200_000, "revision": 59},
    ]


def test_the_program_for_one_key_gets_its_value_at_a_reset_if_it_exists(client, run, tmp_path):
    on = KeyChange(key=b"heating", value=b"on", revision=57)
    client.events = [event(60, on, is_reset=True), event(70, is_reset=True)]
    log = tmp_path / "log"
    script = f"echo $RAFTPI_CHANGE ${{RAFTPI_CHANGED_VALUE-none}} >> {log}"
    run("watch", "--exact", "heating", "--exec", script)
    assert log.read_text() == "put on\nreset none\n"


def test_a_program_need_not_read_its_input(client: FakeClient, run: Run) -> None:
    client.events = [event(59, KeyChange(key=b"long", value=b"x" * 200_000, revision=59))] * 3
    assert run("watch", "--exec", "exec true") == (0, "", 3 * TOO_LONG)


def test_an_error_is_reported_like_any_other(client: FakeClient, run: Run) -> None:
    client.error = Unavailable("no connection")
    assert run("watch") == (4, "", "raftpi: no connection\n")


PROGRAM = """
import sys
from raftpi.cli import connection, main
from tests.support.fake_client import FakeClient
from tests.unit.cli.test_watch import PUT, event
client = FakeClient()
client.events, client.watch_waits = [event(57, *[PUT] * int(sys.argv[1]))], True
connection.open_client = client.open
sys.exit(main.main(["watch", "--endpoints", "h:1", *sys.argv[2:]]))
"""


@pytest.mark.parametrize(
    "words",
    [("1",), ("1", "--exec", "echo 57"), ("100000", "--exec", "echo 57 2> /dev/null")],
)
@pytest.mark.parametrize(("how", "code"), [("reader", 141), ("interrupt", 130)])
def test_it_ends_quietly(how: str, code: int, words: tuple[str, ...]) -> None:
    with subprocess.Popen(
        [sys.executable, "-c", PROGRAM, *words],
        cwd=Path(__file__).parents[3],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    ) as process:
        assert process.stdout is not None
        assert process.stderr is not None
        assert process.stdout.readline().startswith(b"57")
        if how == "reader":
            process.stdout.close()
        else:
            os.kill(process.pid, 2)
        assert process.stderr.read() == b""
        assert process.wait() == code
