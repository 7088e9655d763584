"""The commands `lock` and `locks`, with a fake client. tests/integration/cluster has real ones."""

import json
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from raftpi.coordination import LockState
from raftpi.errors import LockTaken, Timeout, Unavailable
from raftpi.system import clock
from tests.support.fake_client import FakeClient, FakeLock
from tests.support.forking import FORKS_WITH_THREADS
from tests.unit.cli.conftest import Run

pytestmark = FORKS_WITH_THREADS

HELD = LockState(name=b"heater", revision=57, token=57, value=b"pi2", waiting_count=1)


def test_the_program_runs_while_the_lock_is_held(
    client: FakeClient, run: Run, tmp_path: Path
) -> None:
    out = tmp_path / "out"
    script = f'echo "$RAFTPI_LOCK_TOKEN $1" > {out}; exit 7'
    assert run("lock", "heater", "sh", "-c", script, "sh", "--json") == (7, "", "")
    assert out.read_text() == "57 --json\n"
    assert client.held is not None
    assert client.held.is_released
    assert client.lock_options == {
        "ttl_s": 10,
        "value": socket.gethostname().encode(),
        "wait_s": None,
    }


@pytest.mark.parametrize(
    "words",
    [
        ("lock", "--wait", "0", "--ttl", "20s", "--value", "x", "heater", "true", "--wait", "5"),
        ("lock", "--wait", "0", "heater", "--ttl", "20s", "--value=x", "--", "true"),
        ("lock", "--value", "x", "--wait=0s", "--ttl", "20", "--", "heater", "--", "true", "--"),
    ],
)
def test_options_stand_before_the_program(
    words: tuple[str, ...], client: FakeClient, run: Run
) -> None:
    assert run(*words) == (0, "", "")
    assert client.lock_options == {"ttl_s": 20, "value": b"x", "wait_s": 0}


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ((), "the following arguments are required: NAME, COMMAND (see: raftpi lock --help)"),
        (("heater",), "the following arguments are required: COMMAND (see: raftpi lock --help)"),
        (("heater", "--tll", "5"), "unknown option --tll; did you mean --ttl? (see: raftpi lock"),
        (("--json", "heater", "true"), "unknown option --json (see: raftpi lock --help)"),
        (("", "true"), "NAME must not be empty"),
    ],
)
def test_wrong_arguments_are_explained(
    words: tuple[str, ...], said: str, client: FakeClient, run: Run
) -> None:
    code, _, err = run("lock", *words)
    assert (code, err[: len(said) + 8]) == (2, f"raftpi: {said}")


def test_the_help_is_printed_without_a_program(run: Run) -> None:
    assert run("lock", "--help") == run("lock", "heater", "--help")
    assert "RAFTPI_LOCK_TOKEN" in run("lock", "--help")[1]


def test_a_program_that_does_not_exist_needs_no_lock(client: FakeClient, run: Run) -> None:
    assert run("lock", "heater", "/none") == (127, "", "raftpi: there is no program /none\n")
    assert client.held is None


def test_a_file_without_the_right_to_run_gives_126(client, run, tmp_path, monkeypatch):
    (tmp_path / "plain").write_text("#!/bin/sh\n")
    monkeypatch.setenv("PATH", str(tmp_path))
    for program in (f"{tmp_path}/plain", "plain", str(tmp_path)):
        said = f"raftpi: cannot run {program}: Permission denied\n"
        assert run("lock", "heater", program) == (126, "", said)
    assert client.held is None


def test_a_signal_that_ends_the_program_gives_128_and_its_number(client, run):
    assert run("lock", "heater", "sh", "-c", "kill -KILL $$") == (137, "", "")


def test_a_program_that_cannot_be_run_releases_the_lock(
    client: FakeClient, run: Run, tmp_path: Path
) -> None:
    program = tmp_path / "program"
    program.write_text("#!/none\n")
    program.chmod(0o755)
    code, _, err = run("lock", "heater", str(program))
    assert (code, err) == (126, f"raftpi: cannot run {program}: No such file or directory\n")
    assert client.held is not None
    assert client.held.is_released


def test_a_lock_that_is_not_renewed_ends_the_program(client: FakeClient, run: Run) -> None:
    client.left_s = 2.4  # less than a quarter of the time to live
    code, _, err = run("lock", "heater", "sleep", "60")
    assert (code, err) == (
        5,
        "raftpi: the lock heater was not renewed in time, so the program was ended\n",
    )


def test_the_reason_for_a_lost_lock_is_told(client: FakeClient, run: Run) -> None:
    client.left_s = 0
    code, _, err = run("lock", "heater", "sleep", "60")
    assert (code, err) == (5, "raftpi: the lock is lost: no right, so the program was ended\n")


def test_who_holds_the_lock_is_told(client: FakeClient, run: Run) -> None:
    client.lock_states = [HELD]
    assert run("lock", "heater", "true") == (
        0,
        "",
        "raftpi: waits for the lock heater, which pi2 holds\n",
    )
    assert (
        run("lock", "heat", "true") == run("lock", "--wait", "0", "heater", "true") == (0, "", "")
    )


def test_systemctl_status_shows_who_holds_the_lock(
    client: FakeClient, run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    client.lock_states = [HELD]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(tmp_path / "notify"))
        monkeypatch.delenv("SYSTEMD_EXEC_PID", raising=False)
        monkeypatch.setenv("NOTIFY_SOCKET", str(tmp_path / "notify"))
        run("lock", "heater", "true")
        assert [systemd.recv(100) for _ in range(3)] == [
            b"READY=1",
            b"STATUS=waits for the lock heater, which pi2 holds",
            b"STATUS=holds the lock heater",
        ]


@pytest.mark.parametrize("error", [Timeout("no answer"), Unavailable("no quorum")])
def test_a_majority_is_awaited_too_unless_the_time_is_limited(
    error: Timeout | Unavailable, client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    left = [error] * 3

    def locks(prefix: bytes, timeout_s: float | None) -> list[LockState]:
        if left:
            raise left.pop()
        return []

    monkeypatch.setattr(client, "locks", locks)
    assert run("lock", "--wait", "9", "heater", "true") == (
        error.exit_code,
        "",
        f"raftpi: {error}\n",
    )
    said = f"raftpi: waits for the lock heater: {error}\n"
    assert run("lock", "heater", "true") == (0, "", said)


@pytest.mark.parametrize("error", [Timeout("no answer"), Unavailable("no quorum")])
@pytest.mark.parametrize("host", ["127.0.0.1", "pi1.invalid"])
@pytest.mark.parametrize("wait_s", [1, 2, 4.5, 8])
def test_wait_limits_the_command_without_a_majority(error, host, wait_s, client, run, monkeypatch):
    spent_s = []

    def silent(failure):
        def call(*_, timeout_s=None):
            spent_s.append(timeout_s or client.timeout_s)
            raise failure

        return call

    def acquire(_):
        assert client.lock_options["wait_s"] >= 1  # or the timeout of the client would apply
        silent(error)(timeout_s=client.lock_options["wait_s"] + 1)

    monkeypatch.setattr(clock, "now_us", lambda: int(sum(spent_s) * 1e6))
    no_node = silent(Unavailable("no node"))
    monkeypatch.setattr(client, "_await_any_node", lambda limit_s: no_node(timeout_s=limit_s))
    monkeypatch.setattr(client, "locks", silent(error))
    monkeypatch.setattr(client, "lock_pause_s", silent(error))
    monkeypatch.setattr(FakeLock, "acquire", acquire)
    result = run("lock", "--endpoints", f"{host}:1", "--wait", str(wait_s), "heater", "true")
    assert result == (error.exit_code, "", f"raftpi: {error}\n")
    assert sum(spent_s) < wait_s + 1.7


@pytest.mark.parametrize("wait_s", [0, 0.5])
def test_a_short_wait_goes_to_the_lock_as_it_is(wait_s, client, run):
    assert run("lock", "--wait", str(wait_s), "heater", "true") == (0, "", "")
    assert client.lock_options["wait_s"] == wait_s


def test_a_lock_that_stays_taken_ends_with_4(
    client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    def acquire(lock: FakeLock) -> None:
        raise LockTaken("pi2 holds the lock heater")

    monkeypatch.setattr(FakeLock, "acquire", acquire)
    code, _, err = run("lock", "--wait", "0", "heater", "true")
    assert (code, err) == (4, "raftpi: pi2 holds the lock heater\n")


PROGRAM = """
import sys
from raftpi.cli import connection, main
from tests.support.fake_client import FakeClient, FakeLock
if sys.argv[1] == "wait":
    FakeLock.acquire = FakeLock.acquire_never
connection.open_client = FakeClient().open
sys.exit(main.main(["lock", "--endpoints", "h:1", "heater", "sh", "-c", sys.argv[2]]))
"""


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP, signal.SIGINT])
@pytest.mark.parametrize("mode", ["run", "wait"])
def test_it_ends_by_the_signal_that_ended_the_program_or_the_wait(
    mode: str, number: signal.Signals
) -> None:
    with subprocess.Popen(
        [sys.executable, "-c", PROGRAM, mode, "echo runs; while :; do sleep 0.05; done"],
        cwd=Path(__file__).parents[3],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        start_new_session=True,  # without a terminal
    ) as process:
        assert process.stdout is not None
        assert process.stderr is not None
        process.stdout.readline()
        process.send_signal(number)
        assert process.stderr.read() == b""
        interrupted = mode == "wait" and number == signal.SIGINT
        assert process.wait() == (130 if interrupted else -number)


def test_locks_are_listed(client: FakeClient, run: Run) -> None:
    free = LockState(name=b"pump", revision=60)
    client.lock_states = [HELD, free]
    code, out, _ = run("locks")
    assert (code, [line.split() for line in out.splitlines()]) == (
        0,
        [
            ["NAME", "HELD", "BY", "TOKEN", "WAITING"],
            ["heater", "pi2", "57", "1"],
            ["pump", "-", "-", "0"],
        ],
    )
    code, out, _ = run("locks", "heat", "--json")
    [document] = json.loads(out)["locks"]
    assert (document["name"], document["value"], document["token"]) == ("heater", "pi2", 57)


def test_free_lets_the_lease_of_exactly_this_lock_expire(client: FakeClient, run: Run) -> None:
    client.lock_states = [LockState(name=b"heater", revision=57, token=57, lease=56)]
    client.expire_lease = {56: 7.5}.__getitem__
    assert run("locks", "--free", "heater")[1].endswith("passes on within 7.5 s\n")
    assert json.loads(run("locks", "--free", "heater", "--json")[1]) == {"lease": 56, "left_s": 7.5}
    assert run("locks", "--free", "heat") == (1, "", "raftpi: nobody holds the lock heat\n")
    for words in (("",), ("heater", "h"), ("heater", "--end-pause")):
        assert run("locks", "--free", *words)[0] == 2
