"""The command and the clients never choose between the boards and a practice cluster."""

import os
import re
import subprocess
import sys
from argparse import Namespace
from pathlib import Path

import pytest

from raftpi.cli.connection import find
from raftpi.cli.main import main
from raftpi.cli.target import find_target
from raftpi.client import AsyncClient, Client, find_cluster
from raftpi.errors import UsageError
from raftpi.local_cluster.files import create_files, write_record
from raftpi.transport.keys import Trust, TrustedNode, format_trust, make_key_pair, write_key
from tests import ROOT

NO_OPTIONS = Namespace(endpoints=None, config=None, dir=None, key_file=None, start=False)
BOARDS_ENDPOINT = "tcp://127.0.0.1:1"
BOARD_CONFIG = f"""
[node]
id = 1
data = "/nowhere/data-of-the-board"
[[member]]
id = 1
name = "attic"
client = "{BOARDS_ENDPOINT}"
peer = "tcp://127.0.0.1:2"
status = "tcp://127.0.0.1:3"
"""
COMMANDS = [
    "put heating off",
    "delete --prefix room/",
    "backup keys.jsonl",
    "backup",
    "member sync",
    "rejoin 1",
    "recover",
    "recover 1 --new-cluster",
]


@pytest.fixture
def practice(tmp_path, monkeypatch):
    """The record of a stopped practice cluster in the current folder, whose name needs quotes."""
    folder = tmp_path / "my clone"
    folder.mkdir()
    monkeypatch.chdir(folder)
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in find_cluster.CLUSTER_VARIABLES:
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(find_cluster, "BOARD_CONFIG", str(tmp_path / "raftpi.toml"))
    monkeypatch.setattr(find_cluster, "_is_under_pytest", lambda: False)
    return create_files(folder / "raftpi-cluster", 1, None, chaos=False, timing="wired")


@pytest.fixture
def laptop(practice, tmp_path):
    key = tmp_path / find_cluster.DEFAULT_KEY
    key.parent.mkdir(parents=True)
    public = make_key_pair().public
    node = TrustedNode(
        id=1, name="attic", client=BOARDS_ENDPOINT, status="tcp://127.0.0.1:3", public=public
    )
    key.with_name("trusted.toml").write_text(format_trust(Trust(nodes=(node,), clients=())))
    write_key(key, make_key_pair())


@pytest.fixture
def board(practice):
    """A board on which the practice cluster runs. Returns a process that looks like its daemon."""
    Path(find_cluster.BOARD_CONFIG).write_text(BOARD_CONFIG)
    words = ["-c", "print(flush=True); input()", "node", "--config", practice.nodes[0].config]
    pipe = subprocess.PIPE
    with subprocess.Popen([sys.executable, *words], stdin=pipe, stdout=pipe) as daemon:
        daemon.stdout.readline()
        write_record(Path("raftpi-cluster"), practice.with_pid(1, daemon.pid))
        yield daemon
        daemon.kill()


@pytest.fixture(params=["laptop", "board"])
def _two_clusters(request):
    request.getfixturevalue(request.param)


def printed_lines():
    """Return the lines of the refusal that choose the boards and the practice cluster."""
    with pytest.raises(UsageError, match="there are two clusters") as refusal:
        find(NO_OPTIONS)
    return re.findall("run `(.+?)`", str(refusal.value))


def run_in_shell(line, monkeypatch):
    """Give this process the variables that a shell has after this line."""
    names = find_cluster.CLUSTER_VARIABLES
    output = subprocess.check_output(["sh", "-c", f"{line}; env"], text=True)
    variables = dict(one.split("=", 1) for one in output.splitlines() if one.startswith(names))
    for name in names:
        monkeypatch.delenv(name, raising=False)
        if name in variables:
            monkeypatch.setenv(name, variables[name])


@pytest.mark.usefixtures("_two_clusters")
@pytest.mark.parametrize("words", COMMANDS)
def test_the_command_refuses(words, capsys):
    assert main(words.split()) == 2
    assert "there are two clusters" in capsys.readouterr().err


@pytest.mark.usefixtures("_two_clusters")
@pytest.mark.parametrize("client", [Client, AsyncClient])
def test_a_client_refuses(client):
    with pytest.raises(UsageError, match="there are two clusters"):
        client()


@pytest.mark.usefixtures("_two_clusters")
def test_each_printed_line_chooses_its_cluster_in_any_folder(practice, monkeypatch):
    for_boards, for_practice = printed_lines()
    monkeypatch.chdir("..")
    with monkeypatch.context() as terminal:
        run_in_shell(for_boards, terminal)
        assert find(NO_OPTIONS).endpoints == (BOARDS_ENDPOINT,)
    run_in_shell(for_practice, monkeypatch)
    assert find(NO_OPTIONS).endpoints == (practice.nodes[0].client,)
    assert find_target(NO_OPTIONS, 1).data == practice.nodes[0].data


def test_the_line_for_the_boards_chooses_the_data_of_this_board(board, monkeypatch):
    run_in_shell(printed_lines()[0], monkeypatch)
    assert find_target(NO_OPTIONS, 1).data.endswith("data-of-the-board")


def test_the_line_for_the_boards_keeps_a_laptop_from_the_practice_data(laptop, monkeypatch):
    run_in_shell(printed_lines()[0], monkeypatch)
    with pytest.raises(UsageError, match="run it on the board"):
        find_target(NO_OPTIONS, 1)


def test_a_line_undoes_an_earlier_choice(laptop, practice, monkeypatch):
    run_in_shell(printed_lines()[0], monkeypatch)
    monkeypatch.setenv("RAFTPI_ENDPOINTS", BOARDS_ENDPOINT)
    run_in_shell(find_cluster.choosing_line("RAFTPI_DIR", "raftpi-cluster"), monkeypatch)
    found = find(NO_OPTIONS)
    assert (found.endpoints, found.key) == ((practice.nodes[0].client,), "")


def test_two_variables_do_not_choose(board, monkeypatch):
    for line in printed_lines():
        run_in_shell(line, monkeypatch)
    with pytest.raises(UsageError, match="RAFTPI_DIR and RAFTPI_CONFIG cannot be used together"):
        find(NO_OPTIONS)


@pytest.mark.parametrize("left", ["killed", "its pid is reused", "a damaged record"])
def test_a_board_ignores_a_practice_cluster_that_does_not_run(board, practice, left):
    board.kill()
    board.wait()
    if left == "its pid is reused":
        write_record(Path("raftpi-cluster"), practice.with_pid(1, os.getpid()))
    elif left == "a damaged record":
        Path("raftpi-cluster/cluster.json").write_text("")
    assert find(NO_OPTIONS).endpoints == (BOARDS_ENDPOINT,)


@pytest.mark.parametrize("words", ["rejoin 1", "recover", "recover 1 --new-cluster"])
def test_a_stopped_practice_cluster_counts_before_the_boards_data_is_replaced(
    practice, words, capsys
):
    Path(find_cluster.BOARD_CONFIG).write_text(BOARD_CONFIG)
    assert main(words.split()) == 2
    assert "there are two clusters" in capsys.readouterr().err
    with pytest.raises(UsageError, match="there are two clusters"):
        find_target(NO_OPTIONS, 1)  # as `restore` does


@pytest.mark.parametrize("option", ["--endpoints", "--config", "--dir"])
def test_an_empty_option_does_not_mean_the_board(practice, option, capsys):
    Path(find_cluster.BOARD_CONFIG).write_text(BOARD_CONFIG)
    assert main(["delete", "--prefix", "room/", "--timeout", "0.1", option, ""]) == 2
    assert f"{option} is empty" in capsys.readouterr().err
    with pytest.raises(UsageError, match=f"{option} is empty"):
        find_target(Namespace(**vars(NO_OPTIONS) | {option[2:]: ""}), 1)


@pytest.mark.parametrize(("page", "computer"), [("BACKUP.md", "laptop"), ("COMMAND.md", "board")])
def test_the_cron_lines_of_the_manual_name_the_boards(page, computer, request, monkeypatch):
    request.getfixturevalue(computer)
    text = (ROOT / "docs" / page).read_text()
    (variables,) = re.findall(r"(?m)^\S+ \S+ \* \* \* ((?:\w+=\S+ )*)", text)
    variables = variables.replace("/etc/raftpi/raftpi.toml", find_cluster.BOARD_CONFIG)
    run_in_shell(f"set -a; {variables or ':'}", monkeypatch)
    assert find(NO_OPTIONS).endpoints == (BOARDS_ENDPOINT,)


def test_the_settings_of_a_board_do_not_apply_to_the_practice_cluster(board, monkeypatch, capsys):
    Path("nightly").mkdir()
    settings = f'{BOARD_CONFIG}[backup]\ndirectory = "{Path("nightly").absolute()}"\n'
    Path(find_cluster.BOARD_CONFIG).write_text(settings)
    run_in_shell(printed_lines()[1], monkeypatch)
    assert (main(["backup"]), main(["member", "sync"])) == (2, 2)
    of_backup, of_sync = capsys.readouterr().err.splitlines()
    assert "name a file or a directory" in of_backup
    assert "use --config FILE" in of_sync


def test_a_laptop_reads_named_cards_without_a_choice(laptop, capsys):
    Path("card").mkdir()
    main(["recover", "card"])
    assert "no directory has data that can be read" in capsys.readouterr().err
