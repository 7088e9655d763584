"""The pytest plugin. tests/project/wheel/test_plugin.py installs it."""

import os
import re
import select
import signal
from pathlib import Path

import pytest

from raftpi.system import process_control
from tests.project.docs.blocks import blocks

(EXAMPLE,) = blocks("docs/API.md", "python", "raftpi_cluster")

FAILS = """
def test_fails(raftpi_cluster, raftpi_client):
    raftpi_cluster.kill_leader()
    assert raftpi_client.get("missing")
"""

HANGS = """
import time

def test_hangs(raftpi_cluster, raftpi_client):
    pids = [node.pid for node in raftpi_client.status()]
    raftpi_cluster.pause_leader()
    print("\\npids", *pids, flush=True)
    while True:
        time.sleep(0.1)  # not one long call, which may begin just after the signal
"""


def test_the_lines_of_the_manual_pass_and_a_failure_shows_the_journals(run_pytest) -> None:
    assert len(EXAMPLE.splitlines()) == 5
    output = run_pytest(EXAMPLE + FAILS)
    assert "1 failed, 1 passed" in output, output
    assert "FAILED test_program.py::test_fails" in output
    assert re.search(r"Captured journal of pi\d teardown -+\n(?:.*\n)*?.*leader", output), output


def test_a_project_without_the_fixtures_imports_nothing_more(run_pytest, tmp_path) -> None:
    tests = """
import os, sys

def test_other():
    loaded = {name for name in sys.modules if name.startswith(("raftpi", "zmq", "msgpack"))}
    assert loaded == {"raftpi", "raftpi.testing"}
    assert os.environ["RAFTPI_ENDPOINTS"] == "127.0.0.1:1"
"""
    output = run_pytest(tests, RAFTPI_ENDPOINTS="127.0.0.1:1", HOME=str(tmp_path))
    assert "1 passed" in output, output


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["Client", "AsyncClient"])
def test_a_client_from_before_the_cluster_fails_the_tests(run_pytest, kind) -> None:
    tests = f"from raftpi.client import {kind}\nclient = {kind}()\n{EXAMPLE}"
    output = run_pytest(tests, RAFTPI_ENDPOINTS="127.0.0.1:1")
    assert "1 error" in output, output
    assert "client was created before the test cluster" in output


@pytest.mark.slow
@pytest.mark.parametrize("arguments", [(), ("-p", "xdist", "-n", "2")], ids=["alone", "xdist"])
def test_each_test_begins_in_order_and_no_other_cluster_is_used(run_pytest, arguments) -> None:
    tests = Path(__file__).with_name("careless_tests.py").read_text(encoding="utf-8")
    real = {"RAFTPI_ENDPOINTS": "127.0.0.1:1", "RAFTPI_DIR": "real", "RAFTPI_KEY": "real.key"}
    output = run_pytest(tests, *arguments, **real)
    assert " 7 passed in " in output, output


@pytest.mark.soak
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_the_nodes_end_with_pytest(start_pytest, number) -> None:
    process = start_pytest(HANGS, "-s")
    pids = next(line for line in process.stdout if line.startswith("pids")).split()[1:]
    handles = [process_control.open_process(int(pid)) for pid in pids]
    assert len(handles) == 3
    process.send_signal(number)
    process.communicate()
    for handle in handles:
        assert select.select([handle], [], [], 30)[0]
        os.close(handle)


OWN_FIXTURES = """
import atexit, os, pytest
from raftpi.client import Client

atexit.register(lambda: print("at exit", os.environ["RAFTPI_ENDPOINTS"]))

def put(key):
    with Client(timeout_s=20) as client:
        client.put(key, "1")

@pytest.fixture(scope="session", autouse=True)
def around_all():
    put("before")
    yield
    put("after")

@pytest.fixture
def seeded():
    put("seed")

def test_forgot_the_fixture():
    put("forgot")

def test_seeded(seeded, raftpi_client):
    assert [entry.key for entry in raftpi_client.list()] == [b"seed"]
"""


@pytest.mark.slow
def test_the_users_fixtures_reach_the_test_cluster_in_any_order_and_scope(run_pytest) -> None:
    output = run_pytest(OWN_FIXTURES, RAFTPI_ENDPOINTS="127.0.0.1:1")
    assert " 2 passed in " in output, output
    assert re.search(r"at exit 127.0.0.1:\d\d+,", output), output


WITHOUT_FIXTURE = """
import os, subprocess, sys
from raftpi.client import Client

def test_alone():
    assert os.environ["RAFTPI_ENDPOINTS"] != "127.0.0.1:1"
    bare = {"PYTHONPATH": os.environ["PYTHONPATH"]}
    for name in "RAFTPI_ENDPOINTS", "RAFTPI_DIR":
        del os.environ[name]
    put = [sys.executable, "-m", "raftpi", "--timeout", "20", "put", "child", "1"]
    subprocess.run(put, env=bare, check=True)
    assert os.system('test -n "$RAFTPI_ENDPOINTS"') == 0
    os.environ["RAFTPI_DIR"] = "own"
    assert os.system('test -z "$RAFTPI_ENDPOINTS"') == 0
    del os.environ["RAFTPI_DIR"]
    with Client(timeout_s=20) as client:
        assert client.get("child")
"""

IN_A_CLASS = """
class TestOther:
    def test_other(self, raftpi_client):
        pass
"""


@pytest.mark.parametrize(
    "selection", ["test_program.py::test_alone", pytest.param("-kalone", marks=pytest.mark.slow)]
)
@pytest.mark.slow
def test_one_test_alone_is_isolated_even_without_the_variables(run_pytest, selection) -> None:
    output = run_pytest(WITHOUT_FIXTURE + IN_A_CLASS, selection, RAFTPI_ENDPOINTS="127.0.0.1:1")
    assert " 1 passed" in output, output


@pytest.mark.slow
def test_the_setting_of_the_manual_isolates_a_file_without_fixtures(run_pytest, tmp_path) -> None:
    (tmp_path / "pytest.ini").write_text(*blocks("docs/API.md", "ini", "[pytest]"))
    output = run_pytest(WITHOUT_FIXTURE, RAFTPI_ENDPOINTS="127.0.0.1:1")
    assert " 1 passed" in output, output
