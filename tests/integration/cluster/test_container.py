"""Daemon and gateway as in a container: no file, a JSON log, and as the first process."""

import json
import os
import signal
import subprocess
import sys
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path

import pytest

from tests.integration.cluster.guarded import GuardedCluster
from tests.support.waiting import wait_until

RAFTPI = (sys.executable, "-m", "raftpi")
AS_FIRST = ("unshare", "--pid", "--kill-child")


def until(condition):
    wait_until(condition, "the process has come this far", timeout_s=60)
    return condition()


@contextmanager
def running(command, log, **variables):
    with log.open("w") as file:
        process = subprocess.Popen(command, env=os.environ | variables, stdout=file, stderr=file)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def lines_of(text):
    lines = [json.loads(line) for line in text.splitlines()]
    for line in lines:
        assert list(line)[:4] == ["time", "level", "node", "message"]
        assert datetime.fromisoformat(line["time"]).tzinfo is not None
    return lines


@pytest.mark.slow
def test_node_gateway_and_command_work_without_a_file_and_log_json(tmp_path):
    # The ports are fixed, so every run has a loopback address of its own.
    host = f"127.32.{os.getpid() // 250 % 250}.{os.getpid() % 250 + 1}"
    variables = {
        "RAFTPI_MEMBERS": f"{os.uname().nodename.partition('.')[0].upper()}={host}",
        "RAFTPI_NODE_DATA": str(tmp_path / "data"),
        "RAFTPI_NODE_RUNTIME": str(tmp_path),
        "RAFTPI_WEB_LISTEN": f"{host}:8632",
        "RAFTPI_LOG_FORMAT": "json",
        "RAFTPI_CLUSTER_TIMEING": "wifi",
    }
    node_log, web_log = tmp_path / "node.log", tmp_path / "web.log"

    def raftpi(*words):
        environment = os.environ | variables
        return subprocess.run([*RAFTPI, *words], env=environment, capture_output=True, text=True)

    with (
        running([*RAFTPI, "node"], node_log, **variables) as node,
        running([*RAFTPI, "web"], web_log, **variables) as web,
    ):
        until(lambda: '"leader"' in node_log.read_text() and "listens" in web_log.read_text())
        assert raftpi("put", "mode", "day").returncode == 0
        assert raftpi("get", "mode").stdout.strip() == "day"
        assert "leader" in raftpi("status").stdout
        assert " is valid: " in raftpi("node", "--check").stdout
        for command, reason in (("node", "in use"), ("web", "cannot listen")):
            second = raftpi(command)
            last = lines_of(second.stderr)[-1]
            assert second.returncode > 1
            assert (last["level"], reason in last["message"]) == ("error", True), last
        node.send_signal(signal.SIGHUP)
        until(lambda: "reload" in node_log.read_text())
        for process in (web, node):
            process.terminate()
            assert process.wait(60) == 0
    for log in (node_log, web_log):
        lines = lines_of(log.read_text())
        assert {line["node"] for line in lines} == {variables["RAFTPI_MEMBERS"].split("=")[0]}
        assert any("did you mean RAFTPI_CLUSTER_TIMING" in line["message"] for line in lines)
    last = lines_of(node_log.read_text())[-1]
    assert (last["message"], last["level"], last["term"] > 0) == ("stopped", "info", True)


@pytest.mark.parametrize("command", ["node", "web"])
@pytest.mark.slow
def test_a_mistake_in_the_configuration_is_logged_as_json(tmp_path, command):
    path = tmp_path / "raftpi.toml"
    path.write_text('[log]\nformat = "json"\nlevel = "loud"\n')
    done = subprocess.run([*RAFTPI, command, "--config", path], capture_output=True, text=True)
    (line,) = lines_of(done.stderr)
    assert (done.returncode, line["level"], line["node"]) == (10, "error", None)
    assert f"{path}:3: log.level" in line["message"]


FAULTY_PROGRAM = r"""
import logging, threading, warnings
from raftpi.system.json_log import run_with_json_log
from raftpi.system.systemd import Journal

def run(log):
    log.node = "pi1"
    Journal(name="pi1", level="info", handler=log).log('a\n"b" %s \udcff', fields={"level": 3})
    logging.getLogger("uvicorn.error").error("in ASGI\n", exc_info=KeyError("k"))
    warnings.warn("old")
    thread = threading.Thread(target=lambda: 1 / 0)
    thread.start()
    thread.join()
    raise ValueError("last")

run_with_json_log(run)
"""


def test_libraries_warnings_and_uncaught_exceptions_are_logged_as_json():
    done = subprocess.run([sys.executable, "-c", FAULTY_PROGRAM], capture_output=True, text=True)
    own, library, warning, thread, last = lines_of(done.stderr)
    assert (own["message"], own["level"]) == ('a\n"b" %s \udcff', "info")
    assert (library["message"], library["exception"]) == ("in ASGI", "KeyError: 'k'")
    assert (warning["level"], warning["node"]) == ("warning", "pi1")
    assert "ZeroDivisionError" in thread["message"]
    assert (done.returncode, last["exception"].startswith("Traceback")) == (1, True)


@pytest.mark.slow
def test_a_cluster_on_this_computer_ignores_the_settings_of_the_shell(tmp_path, monkeypatch):
    monkeypatch.setenv("RAFTPI_NODE_ID", "9")
    monkeypatch.setenv("RAFTPI_MEMBERS", "127.0.0.1")
    directory = ("--dir", tmp_path / "cluster")
    try:
        subprocess.run([*RAFTPI, "cluster", "start", *directory], check=True)
        subprocess.run([*RAFTPI, "put", "mode", "day", *directory], check=True)
    finally:
        subprocess.run([*RAFTPI, "cluster", "stop", *directory], check=True)


def first_process_of(unshare):
    children = Path(f"/proc/{unshare.pid}/task/{unshare.pid}/children")
    return int(until(children.read_text))


@pytest.mark.root
@pytest.mark.parametrize("words", ["node", "web", "get mode"])
def test_sigterm_ends_the_first_process_before_its_command_has_a_handler(tmp_path, words):
    # The command waits here while it reads its configuration.
    os.mkfifo(path := tmp_path / "raftpi.toml")
    command = [*AS_FIRST, *RAFTPI, *words.split(), "--config", path]
    with running(command, tmp_path / "log") as unshare:
        with path.open("w"):
            os.kill(first_process_of(unshare), signal.SIGTERM)
        assert unshare.wait(30) == 128 + signal.SIGTERM


@pytest.mark.root
def test_a_blocked_sigterm_from_before_python_ends_the_first_process(tmp_path):
    script = ("sh", "-c", 'kill -TERM $$ && exec "$@"', "sh")
    command = [*AS_FIRST, "env", "--block-signal=TERM", *script, *RAFTPI, "--version"]
    with running(command, tmp_path / "log") as unshare:
        assert unshare.wait(30) == 128 + signal.SIGTERM


@pytest.mark.root
def test_the_daemon_as_first_process_still_stops_in_order(tmp_path):
    config = GuardedCluster(tmp_path).home(1) / "raftpi.toml"
    log = tmp_path / "log"
    with running([*AS_FIRST, *RAFTPI, "node", "--config", config], log) as unshare:
        until(lambda: "starts, process 1\n" in log.read_text())
        os.kill(first_process_of(unshare), signal.SIGTERM)
        assert unshare.wait(30) == 0
