"""The default in ~/.config/raftpi. pytest hides it, so all runs in processes of their own."""

import os
import pickle
import pty
import re
import shutil
import subprocess
import sys

import pytest

from raftpi.client import Client
from raftpi.client.find_cluster import find_cluster, from_config, from_directory
from raftpi.errors import UsageError
from raftpi.transport.keys import Trust, TrustedNode, format_trust, make_key_pair, write_key
from tests import ROOT

NOTE = "raftpi: using the cluster in ~/.config/raftpi (attic)"
SHOW_CLIENT = "from raftpi.client import Client; print(Client().key is not None)"
SHOW_NODE = "import raftpi.client.find_cluster as f; print(f.find_cluster().nodes[0].name)"
TESTS = f"""
import os, subprocess, sys, pytest
from unittest import mock
from raftpi.client import Client

def refuses():
    with pytest.raises(Exception, match="under pytest"):
        Client()

refuses()
OWN = {{name: os.environ[name] for name in ("HOME", "PYTHONPATH")}}

def test_cleared():
    with mock.patch.dict(os.environ, OWN, clear=True):
        refuses()

@pytest.mark.parametrize("env", [None, OWN, {{"PYTHONPATH": OWN["PYTHONPATH"]}}])
def test_child(env):
    done = subprocess.run([sys.executable, "-c", {SHOW_CLIENT!r}], env=env, capture_output=True)
    assert b"no cluster found" in done.stderr
"""


@pytest.fixture
def python(tmp_path):
    """Return a function that runs Python for a user with a default, and returns all output."""
    directory = tmp_path / "home/.config/raftpi"
    directory.mkdir(parents=True)
    # Nothing listens there.
    node = TrustedNode(
        id=1,
        name="attic",
        client="tcp://127.0.0.1:1",
        status="tcp://127.0.0.1:2",
        public=make_key_pair().public,
    )
    (directory / "trusted.toml").write_text(format_trust(Trust(nodes=(node,), clients=())))
    write_key(directory / "client.key", make_key_pair())

    def run(*words, stderr=subprocess.STDOUT, **variables):
        return subprocess.run(
            [sys.executable, *words],
            cwd=tmp_path,
            env={"HOME": str(tmp_path / "home"), "PYTHONPATH": str(ROOT), **variables},
            stdout=subprocess.PIPE,
            stderr=stderr,
            text=True,
            check=False,
        ).stdout

    return run


def test_a_client_uses_the_default_if_nothing_names_a_cluster(python):
    assert python("-c", SHOW_CLIENT) == "True\n"
    assert python("-c", SHOW_CLIENT, RAFTPI_ENDPOINTS="127.0.0.1:1") == "False\n"
    for name in ("RAFTPI_DIR", "RAFTPI_CONFIG"):
        assert f"with an empty {name}" in python("-c", SHOW_CLIENT, **{name: ""})


def test_a_client_does_not_choose_between_the_default_and_a_practice_cluster(python, tmp_path):
    (tmp_path / "raftpi-cluster").mkdir()
    (tmp_path / "raftpi-cluster/cluster.json").write_text(
        '{"nodes": [{"id": 1, "name": "pi1", "client": "127.0.0.1:1"}]}'
    )
    assert "there are two clusters" in python("-c", SHOW_CLIENT)
    assert python("-c", SHOW_CLIENT, RAFTPI_DIR="raftpi-cluster") == "False\n"
    assert python("-c", SHOW_CLIENT, RAFTPI_KEY="~/.config/raftpi/client.key") == "True\n"
    # A test never means the boards.
    assert python("-c", SHOW_CLIENT, PYTEST_VERSION="9") == "False\n"


@pytest.fixture
def second(python, tmp_path):
    """Return the directory of a second cluster, whose node is called school."""
    first = tmp_path / "home/.config/raftpi"
    directory = first / "clusters/school"
    directory.mkdir(parents=True)
    shutil.copy(first / "client.key", directory)
    trusted = (first / "trusted.toml").read_text()
    (directory / "trusted.toml").write_text(trusted.replace("attic", "school"))
    return directory


@pytest.mark.usefixtures("second")
@pytest.mark.parametrize(
    "words",
    [
        ("-c", SHOW_CLIENT),
        ("-c", "from raftpi.client import AsyncClient; AsyncClient()"),
        ("-m", "raftpi", "delete", "--prefix", "room/"),
        ("-m", "raftpi", "backup", "."),
        ("-m", "raftpi", "status"),
        ("-m", "raftpi", "show"),
    ],
)
def test_nothing_chooses_between_two_clusters_of_boards(python, words):
    assert "there are two clusters" in python(*words)


def test_each_printed_line_chooses_its_cluster_of_boards(python, second, tmp_path):
    choices = re.findall(
        r"with (\w+) in \S+, run `export RAFTPI_KEY=(.+?)`", python("-c", SHOW_NODE)
    )
    assert [name for name, _ in choices] == ["attic", "school"]
    for name, key in choices:
        assert python("-c", SHOW_NODE, RAFTPI_KEY=key) == f"{name}\n"
    (tmp_path / "raftpi-cluster").mkdir()
    (tmp_path / "raftpi-cluster/cluster.json").touch()
    assert re.search("3 clusters.*attic.*school.*RAFTPI_DIR", python("-c", SHOW_NODE))


@pytest.mark.parametrize(("forgotten", "left"), [(".", "attic"), ("../..", "school")])
def test_the_cluster_that_is_not_forgotten_needs_no_name(python, second, forgotten, left):
    (second / forgotten / "trusted.toml").unlink()
    assert python("-c", SHOW_NODE) == f"{left}\n"


def test_a_cluster_with_damaged_files_still_counts(python, second):
    (second / "../../client.key").unlink()
    (second / "../../trusted.toml").write_bytes(b"\xff")
    assert "there are two clusters" in python("-c", SHOW_NODE)


def test_a_directory_of_an_earlier_release_changes_no_default(python, second):
    second.rename(second.parent.with_name("cluster-1"))
    assert python("-c", SHOW_NODE) == "attic\n"


def test_a_board_uses_its_own_cluster_whatever_its_user_knows(python, second, tmp_path):
    (tmp_path / "raftpi.toml").write_text('[[member]]\nname = "own"\nclient = "127.0.0.1:1"')
    on_board = "from raftpi.client import find_cluster as f; f.BOARD_CONFIG = 'raftpi.toml'"
    assert python("-c", f"{on_board}; {SHOW_NODE}") == "own\n"


def test_the_command_names_the_default_only_in_a_terminal(python):
    words = ("-m", "raftpi", "get", "k", "--timeout", "10ms")
    screen, terminal = pty.openpty()
    try:
        assert python(*words, stderr=terminal) == ""
        assert os.read(screen, 4096).decode().startswith(NOTE)
    finally:
        os.close(screen)
        os.close(terminal)
    assert NOTE not in python(*words)


@pytest.mark.parametrize(
    ("words", "text"),
    [
        (("put", "k", "v", "--key", ""), "with an empty --key"),
        (("chaos", "kill-leader"), "for injecting faults"),
        (("cluster", "kill", "1"), "there is no cluster in"),
        (("rejoin", "1"), "run it on the board, or name a practice cluster"),
    ],
)
def test_commands_that_may_mean_a_local_cluster_do_not_use_it(python, words, text):
    assert text in python("-m", "raftpi", *words)


def test_pytest_hides_the_default_without_any_fixture(python, tmp_path):
    (tmp_path / "test_program.py").write_text(TESTS)
    output = python("-m", "pytest", "-p", "raftpi.testing", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    assert "4 passed" in output, output


def test_a_program_names_the_default_once_in_a_terminal(python):
    program = f"{SHOW_CLIENT}; Client(); import os; os.write(2, b'end')"
    screen, terminal = pty.openpty()
    with os.fdopen(screen, "rb") as shown:
        with os.fdopen(terminal, "wb") as stderr:
            assert python("-c", program, stderr=stderr) == "True\n"
        expected = f"{NOTE}\r\nend".encode()
        assert shown.read(len(expected)) == expected
    assert python("-c", f"import sys; sys.stderr = None; {SHOW_CLIENT}") == "True\n"


def test_paths_may_begin_with_a_tilde(python, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    key = "~/.config/raftpi/client.key"
    with Client(key=key) as client, pickle.loads(pickle.dumps(client)) as copy:
        assert copy.key == client.key
    assert find_cluster(key).nodes[0].name == "attic"
    for read in (from_config, from_directory):
        with pytest.raises(UsageError, match="/home/missing"):
            read("~/missing")
