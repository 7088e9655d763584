"""The processes, ports and log files of a local cluster."""

import os
import random
import signal
import socket
import sys
from itertools import cycle
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftpi.errors import UsageError
from raftpi.local_cluster import processes
from raftpi.local_cluster.processes import (
    LogFollower,
    PortInUse,
    last_lines,
    size_bytes,
    spawn,
    wait_for_end,
)
from tests.support.ports import free_port
from tests.support.waiting import wait_until


def test_a_daemon_does_not_inherit_the_notify_socket(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("NOTIFY_SOCKET", "/run/somebody/else")
    log = tmp_path / "log"
    tells = (sys.executable, "-Ic", "import os; print(os.environ.get('NOTIFY_SOCKET'))")
    assert wait_for_end(spawn(tells, log), "", 20)
    assert log.read_text() == "None\n"


def test_a_daemon_is_stopped_with_a_timeout_of_a_month(tmp_path: Path) -> None:
    log = tmp_path / "log"
    pid = spawn(("/bin/sh", "-c", "echo runs; exec sleep 60"), log)
    wait_until(lambda: log.read_text() == "runs\n", "the daemon runs", 30)
    assert processes.send(pid, "", signal.SIGTERM, 30 * 86_400)


def test_a_python_for_an_old_c_library_starts_and_ends_a_daemon(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    posix_spawn = os.posix_spawn

    def without_setsid(*arguments, setsid=False, **options):
        if setsid:
            raise NotImplementedError("posix_spawn: setsid unavailable on this platform")
        return posix_spawn(*arguments, **options)

    monkeypatch.setattr(os, "posix_spawn", without_setsid)
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    monkeypatch.delattr(signal, "pidfd_send_signal", raising=False)
    log = tmp_path / "log"
    pid = spawn(("/bin/sh", "-c", "echo runs; exec sleep 60"), log)
    try:
        wait_until(lambda: log.read_text() == "runs\n", "the daemon runs", 30)
        assert os.getsid(pid) == pid
        assert not wait_for_end(pid, "", 0)
    finally:
        assert processes.send(pid, "", signal.SIGTERM, 30)
    assert processes.exit_code(pid) == -signal.SIGTERM
    assert not processes.send(pid, "", signal.SIGTERM)


def test_the_three_ports_of_a_node_follow_from_the_base() -> None:
    assert processes.node_ports(7100, 2) == (7102, 7202, 7302)


def test_a_found_base_is_free_and_below_the_ports_of_outgoing_connections() -> None:
    base_port = processes.find_base_port(9)
    taken = [p for i in range(1, 10) for p in processes.node_ports(base_port, i)]
    assert len(set(taken)) == 27
    assert all(processes.is_free(port) for port in taken)
    assert max(taken) < processes._ephemeral_start()


def test_a_port_is_in_use_while_a_program_listens() -> None:
    port = free_port()
    with socket.create_server(("127.0.0.1", port)):
        assert not processes.is_free(port)
    assert processes.is_free(port)


def test_a_base_port_in_use_is_refused_with_the_port_and_the_node() -> None:
    base_port = processes.find_base_port(3)
    with (
        socket.create_server(("127.0.0.1", base_port + 102)),
        pytest.raises(PortInUse, match=f"port {base_port + 102} on 127.0.0.1, needed by pi2"),
    ):
        processes.check_base_port(base_port, 3)


def test_ports_that_were_chosen_are_not_chosen_again_before_they_are_used() -> None:
    bases = [processes.find_base_port(3, random.Random(6)) for _ in range(2)]
    assert abs(bases[0] - bases[1]) > processes.STATUS_OFFSET
    assert processes.find_http_base(bases[0], 3) != processes.find_http_base(bases[1], 3)


@pytest.fixture
def two_bases(monkeypatch):
    """Two base ports inside a reserved range, so that no other test chooses them."""
    base = processes.find_base_port(1)
    monkeypatch.setattr(processes, "_reservations", [])
    yield base + 10, base + 20
    for descriptor in processes._reservations:
        os.close(descriptor)


def chosen_of(*bases):
    offered = cycle(bases)
    return processes.find_base_port(1, SimpleNamespace(randrange=lambda *_: next(offered)))


def test_reserved_ports_are_not_even_probed(two_bases, monkeypatch):
    first, second = two_bases
    assert chosen_of(first) == first
    probed = []
    monkeypatch.setattr(processes, "is_free", lambda port, reuse: not probed.append(port))
    assert chosen_of(first, second) == second
    assert min(probed) == second + 1


@pytest.mark.parametrize("node_id", [1, 3])
def test_a_range_in_which_any_node_runs_is_not_chosen(two_bases, node_id):
    first, second = two_bases
    with socket.create_server(("127.0.0.1", first + node_id)):
        assert chosen_of(first, second) == second


def test_the_range_of_a_cluster_that_has_just_stopped_is_the_last_choice(two_bases):
    first, second = two_bases
    address = ("127.0.0.1", first + 1)
    with socket.create_server(address) as node, socket.create_connection(address):
        node.accept()[0].close()
    assert chosen_of(first, second) == second
    assert chosen_of(first) == first


@pytest.mark.parametrize("base_port", [0, 80, 65_333, 70_000])
def test_a_base_out_of_range_is_a_usage_error(base_port: int) -> None:
    with pytest.raises(UsageError, match="must be between 1024 and"):
        processes.check_base_port(base_port, 3)


@pytest.fixture
def log(tmp_path: Path) -> Path:
    path = tmp_path / "log"
    path.write_text("".join(f"line {i}\n" for i in range(100)))
    return path


@pytest.mark.parametrize("chunk_bytes", [1, 7, 65_536])
def test_the_last_lines_do_not_depend_on_the_chunk_size(
    log: Path, chunk_bytes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(processes, "CHUNK_BYTES", chunk_bytes)
    assert last_lines(log, 3) == ["line 97", "line 98", "line 99"]
    assert len(last_lines(log, 1000)) == 100


def test_only_lines_between_two_positions_are_read(log: Path) -> None:
    begin = size_bytes(log)
    with log.open("a") as file:
        file.write("new\n")
    end = size_bytes(log)
    with log.open("a") as file:
        file.write("newer\n")
    assert last_lines(log, 5, begin, end) == ["new"]


def test_a_missing_log_is_empty(log: Path, tmp_path: Path) -> None:
    assert last_lines(tmp_path / "none", 5) == []
    assert last_lines(log, 0) == []
    assert size_bytes(tmp_path / "none") == 0


def test_an_unfinished_last_line_is_shown(log: Path) -> None:
    with log.open("a") as file:
        file.write("half")
    assert last_lines(log, 2) == ["line 99", "half"]


def test_a_follower_returns_each_complete_line_once(log: Path) -> None:
    follower = LogFollower({"pi1": log}, {"pi1": size_bytes(log)})
    assert list(follower.lines()) == []
    with log.open("a") as file:
        file.write("one\ntw")
    assert list(follower.lines()) == [("pi1", "one")]
    with log.open("a") as file:
        file.write("o\n")
    assert list(follower.lines()) == [("pi1", "two")]
    assert list(follower.lines()) == []


def test_a_new_log_is_followed_from_its_beginning(log: Path) -> None:
    follower = LogFollower({"pi1": log}, {"pi1": size_bytes(log)})
    log.write_text("fresh\n")
    assert list(follower.lines()) == [("pi1", "fresh")]
