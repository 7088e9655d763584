"""`raftpi lock` and `raftpi watch` on real daemons that fail."""

import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.one_board.jobs.job import new_run
from tests import ROOT
from tests.integration.cluster.waiting import wait_until_whole
from tests.support.calendars import just_due
from tests.support.programs import need
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

LOST = 5
# A second program of the same name would end with this exit code, also if the first one has only
# left a process behind.
TWO_AT_ONCE = 99

Start = Callable[..., "subprocess.Popen[str]"]


@pytest.fixture
def start(three: LocalCluster, tmp_path: Path) -> Iterator[Start]:
    """Start commands for the cluster, and end them after the test."""
    started: list[subprocess.Popen[str]] = []

    def run(*words: str) -> "subprocess.Popen[str]":
        process = subprocess.Popen(
            [sys.executable, "-m", "raftpi", words[0], "--dir", str(three.directory), *words[1:]],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env={**os.environ, "PYTHONPATH": str(ROOT)},
        )
        started.append(process)
        return process

    yield run
    for process in started:
        process.terminate()
        process.communicate()


@pytest.fixture
def lock(start: Start, tmp_path: Path) -> Start:
    """Start `raftpi lock` with a program that prints "runs" if no other one does."""
    held = ["flock", "-n", "-E", str(TWO_AT_ONCE), str(tmp_path / "held")]

    def run(ttl: str, script: str = "sleep 600") -> "subprocess.Popen[str]":
        return start("lock", "--ttl", ttl, "heater", *held, "sh", "-c", f"echo runs; {script}")

    return run


def line(process: "subprocess.Popen[str]") -> str:
    """Return the next line that the process prints, or its errors if there is none."""
    assert process.stdout is not None
    assert process.stderr is not None
    return process.stdout.readline().rstrip("\n") or process.stderr.read()


def wait_for_queue(cluster: LocalCluster, length: int) -> None:
    with Client(cluster.endpoints()) as client:
        wait_until(
            lambda: [lock.waiting_count for lock in client.locks("heater")] == [length],
            f"{length} wait for the lock",
        )


def test_the_next_board_continues_at_once_when_the_service_is_stopped(
    three: LocalCluster, lock: Start
) -> None:
    first = lock("300s")
    assert line(first) == "runs"
    second = lock("300s")
    wait_for_queue(three, 1)
    first.terminate()
    assert line(second) == "runs"
    assert first.wait() == -signal.SIGTERM


def test_the_next_board_continues_after_the_time_to_live_when_a_board_dies(
    three: LocalCluster, lock: Start
) -> None:
    first = lock("2s", "trap '' TERM; while :; do sleep 1; done")
    assert line(first) == "runs"
    second = lock("2s")
    wait_for_queue(three, 1)
    first.kill()  # only `raftpi lock`, not the program
    assert line(second) == "runs"


def test_a_board_without_majority_ends_the_program_and_another_one_continues(
    three: LocalCluster, lock: Start
) -> None:
    first = lock("2s", "trap '' TERM; while :; do sleep 1; done")
    assert line(first) == "runs"
    for node in (1, 2):
        three.kill(node)
    assert first.wait() == LOST
    second = lock("2s")
    for node in (1, 2):
        three.start_node(node)
    assert line(second) == "runs"


@pytest.mark.alone  # the shortest time to live leaves less than half a second for a renewal
def test_a_new_leader_does_not_disturb_the_program(three: LocalCluster, lock: Start) -> None:
    first = lock("1500ms")
    assert line(first) == "runs"
    for _ in range(3):
        # Until the last leader follows the new one, another failure would leave no majority.
        leader = wait_until_whole(three)
        three.kill(leader)
        with pytest.raises(subprocess.TimeoutExpired):
            first.wait(1.5)  # so long it can only run if the new leader renews the lock
        three.start_node(leader)


def test_a_watch_has_every_change_once_while_nodes_fail(three: LocalCluster, start: Start) -> None:
    with Client(three.endpoints()) as client:
        client.put("old", "")
        watch = start("watch", "--after", "0", "room/")
        assert line(watch).endswith("\treset")
        expected = []
        for node in (0, 1, 2, 3, 0):
            if node:
                three.kill(node)
                three.wait_for_leader()
            for number in range(20):
                revision = client.put(f"room/{number}", f"{node}")
                expected.append(f"{revision}\tput\troom/{number}\t{node}")
            if node:
                three.start_node(node)
        assert [line(watch) for _ in expected] == expected
        client.delete("room/3")
        assert line(watch).endswith("\tdelete\troom/3")
        client.put("room/4", "", ttl_s=1.5)
        assert "\tput\t" in line(watch)
        assert line(watch).endswith("\texpire\troom/4")
        watch.send_signal(signal.SIGINT)
        assert watch.communicate() == ("", "")
        assert watch.returncode == 130


def test_a_standby_under_systemd_survives_a_reload_and_names_each_holder(
    three, start, lock, monkeypatch
):
    first = lock("300s")
    assert line(first) == "runs"
    second = start("lock", "--value", "second", "heater", "sleep", "600")
    wait_for_queue(three, 1)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind("")
        systemd.settimeout(30)
        monkeypatch.delenv("SYSTEMD_EXEC_PID", raising=False)
        monkeypatch.setenv("NOTIFY_SOCKET", "@" + systemd.getsockname()[1:].decode())
        standby, messages = lock("300s"), iter(lambda: systemd.recv(200), None)
        assert next(messages) == b"READY=1"
        wait_for_queue(three, 2)
        standby.send_signal(signal.SIGHUP)
        first.terminate()
        assert b"STATUS=waits for the lock heater, which second holds" in messages
        second.terminate()
        assert line(standby) == "runs"


def test_all_calls_wait_behind_a_long_job_and_end_with_its_success(start, three, tmp_path):
    need("systemd-analyze", package="systemd")
    script = f"echo ran; until [ -e {tmp_path}/done ]; do sleep 0.1; done"
    calendar = just_due()

    def call():
        return start("once", "--calendar", calendar, "long", "sh", "-c", script)

    def waiting_counts():
        return [state.waiting_count for state in client.locks("one-board/long")]

    with Client(three.endpoints()) as client:
        first = call()
        assert first.stdout.readline() == "ran\n"
        others = [call(), call()]
        wait_until(lambda: waiting_counts() == [2])
        first.terminate()
        first.wait()
        (tmp_path / "done").touch()
        assert sorted((one.wait(), one.stdout.read()) for one in others) == [(0, ""), (0, "ran\n")]


def once(start, calendar):
    call = start("once", "--calendar", calendar, "feed", "echo", "ran")
    return call.wait(), call.stdout.read(), call.stderr.read()


def test_the_first_call_of_a_job_only_stores_its_first_time(start, three):
    need("systemd-analyze", package="systemd")
    assert once(start, "2001-01-01")[:2] == (2, "")
    said = "raftpi: feed is new, and first due at 2199-01-01 22:48:00\n"
    assert once(start, "2199-01-01 22:48") == (0, "", said)
    assert once(start, "2199-01-01 22:48") == (0, "", "")
    with Client(three.endpoints()) as client:
        assert json.loads(client.get("one-board/feed").value)["next"] == "2199-01-01 22:48:00"


def test_a_misread_calendar_is_refused_unless_the_job_has_it_already(start, three):
    need("systemd-analyze", package="systemd")
    calendar = "06:30,18:30"
    with Client(three.endpoints()) as client:
        code, printed, said = once(start, calendar)
        assert (code, printed, client.get("one-board/feed")) == (2, "", None)
        assert "write '06,18:30'" in said
        client.put("one-board/feed", new_run(calendar).text())
    code, printed, said = once(start, calendar)
    assert (code, printed) == (0, "ran\n")
    assert "write '06,18:30'" in said


def test_of_three_boards_one_runs_a_job(start):
    need("systemd-analyze", package="systemd")
    calendar = just_due()
    boards = [start("once", "--calendar", calendar, "backup", "echo", "ran") for _ in range(3)]
    assert sorted((one.wait(), one.stdout.read()) for one in boards) == [
        (0, ""),
        (0, ""),
        (0, "ran\n"),
    ]
