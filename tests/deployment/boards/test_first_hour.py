"""A new owner follows HARDWARE_SETUP.md: `make boards` and `make show`, on new virtual boards.

She has OpenSSH's defaults, a key with a passphrase, sudo with a password, and Python files on a
board. She also misspells a value on one board, and pulls the plug.
"""

import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.deployment.boards import durability
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.damage import MISSPELT, assert_all_named, damage
from tests.deployment.boards.household import (
    BOARDS,
    GUIDE,
    MAKE_BOARDS,
    Household,
    addresses_of,
    create_host_keys,
    new_household,
    wait_for_leader,
    wait_for_names,
)
from tests.deployment.boards.laptop import HOME, PASSWORD, USER, Laptop
from tests.deployment.boards.services import GATEWAY, is_active
from tests.project.docs.blocks import blocks
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow]

(FIRST_COMMANDS,) = blocks(GUIDE, "sh", "raftpi put temperature")
# SSH, and the ports for peers, clients and the status.
ENCRYPTED_PORTS = {22, 7101, 7201, 7301}
HOLD_APT_LOCK = (
    "import fcntl; f = open('/var/lib/dpkg/lock-frontend', 'w'); fcntl.lockf(f, 2); input()"
)


@pytest.fixture
def household(bench: Bench, tmp_path: Path) -> Iterator[Household]:
    with new_household(tmp_path) as household:
        yield household


@pytest.fixture
def laptop(household: Household) -> Laptop:
    return household.laptop


def own_files(laptop: Laptop) -> dict[str, bytes]:
    paths = [*laptop.home.glob(".config/raftpi/*"), *laptop.clone.glob("ansible/*.*ml")]
    return {path.name: path.read_bytes() for path in paths}


def open_ports(board: Board) -> set[int]:
    """Return the TCP ports that other computers can reach."""
    places = [line.split()[3].rpartition(":") for line in board.run("ss", "-Hltn").splitlines()]
    return {int(port) for host, _, port in places if not host.startswith(("127.", "[::1]"))}


def curl(address: str, token: str = "") -> str:
    """Return the command that prints the status of a request to a gateway."""
    header = f"-H 'Authorization: Bearer {token}'" if token else ""
    return f"curl -so /dev/null -w '%{{http_code}}' {header} {address}/client/status"


def token_of(laptop: Laptop) -> str:
    return (laptop.home / ".config/raftpi/token").read_text().strip()


def test_the_defaults_expose_no_port_or_secret_and_survive_a_power_cut(
    bench: Bench, laptop: Laptop
) -> None:
    printed = laptop.run(MAKE_BOARDS)
    assert [open_ports(board) for board in BOARDS] == [ENCRYPTED_PORTS] * len(BOARDS)
    assert PASSWORD not in printed
    assert token_of(laptop) not in printed
    durability.assert_a_cut_changes_no_file(bench, BOARDS)
    durability.boot(BOARDS)
    wait_for_names()
    wait_for_leader()
    assert "committed at index" in laptop.run(f"cd /\n{FIRST_COMMANDS}")


@pytest.mark.soak
def test_two_commands_lead_to_a_failover_on_the_screen(
    bench: Bench, household: Household, laptop: Laptop
) -> None:
    for name in ("datetime", "json", "random", "struct"):
        BOARDS[1].path(f"{HOME}/{name}.py").write_text(f"raise SystemExit('my own {name}.py')")
    printed = laptop.run(MAKE_BOARDS)
    assert [open_ports(board) for board in BOARDS] == [ENCRYPTED_PORTS] * len(BOARDS)
    assert "http://" not in printed
    assert "Next, type" in printed
    faults = {BOARDS[2]: MISSPELT}
    damage(faults)
    durability.assert_a_cut_changes_no_file(bench, BOARDS)
    durability.boot(BOARDS)
    wait_for_names()
    assert not is_active(BOARDS[2], GATEWAY)
    repair = laptop.run("make boards")
    assert_all_named(faults, repair)
    assert "Next, type" not in repair
    wait_for_leader()
    wait_until(lambda: all(is_active(one, GATEWAY) for one in BOARDS), "the gateways listen", 60)
    assert (printed.count("Enter passphrase"), printed.count("Password for sudo")) == (1, 1)
    assert FIRST_COMMANDS.partition("#")[0].strip() in printed
    assert laptop.run("git ls-files --others --modified --exclude-standard") == ""
    assert own_files(laptop)["known-addresses"].count(b".local ") == len(BOARDS)

    used = laptop.run(f"cd /\n{FIRST_COMMANDS}")
    assert "committed at index" in used
    token = token_of(laptop)
    assert len(printed.splitlines()) - len(re.findall("    (Now|Done): ", printed)) < 50, printed
    assert PASSWORD not in printed
    assert token not in printed
    assert BOARDS[0].run("sh", "-c", curl("127.0.0.1:8000")) == "401"
    assert BOARDS[0].run("sh", "-c", curl("127.0.0.1:8000", token)) == "200"
    BOARDS[0].run("systemctl", "is-active", "raftpi-backup.timer")

    household.pull_a_cable_in_the_show()
    assert "raftpi/" not in laptop.run("~/.local/bin/raftpi list raftpi/ 2>/dev/null")


@pytest.mark.soak
def test_a_gateway_gets_a_first_token_and_is_opened_with_one_line(laptop: Laptop) -> None:
    laptop.run(MAKE_BOARDS)
    # An inventory with `raftpi_web: true` alone, and boards whose gateways have no tokens.
    inventory, old_token = laptop.clone / "ansible/inventory.yml", token_of(laptop)
    inventory.write_text(re.sub(".*raftpi_web_tokens.*\n", "", inventory.read_text()))
    for board in BOARDS:
        board.run("sed", "-i", "/^tokens = /d", "/etc/raftpi/raftpi.toml")
    inventory.write_text(inventory.read_text().replace("# raftpi_web_listen", "raftpi_web_listen"))

    plan, _, result = laptop.answer("make boards", "y").partition("[y/N]")
    assert "Require a token at the gateway of pi11, pi12, pi13" in plan
    assert result.count("update /etc/raftpi/web-tokens.toml") == 1
    addresses = re.findall(r"http://\S+", result)
    assert len(addresses) == len(BOARDS)
    for address in addresses:
        statuses = [laptop.run(curl(address, one)) for one in ("", old_token, token_of(laptop))]
        assert statuses == ["401", "401", "200"]


@pytest.mark.soak
def test_all_problems_are_reported_at_once(laptop: Laptop) -> None:
    laptop.run("ssh-keyscan pi12.local > ~/.ssh/known_hosts")
    create_host_keys(Board(12))
    Board(13).run("rm", "/usr/bin/python3")
    first, third = min(addresses_of(Board(11))), min(addresses_of(Board(13)))
    boards = f"pi11.local pi12.local pi13.local pi14.local {first} bert@{third}"
    printed = laptop.run(f"make boards BOARDS='{boards}'", "wrong", fails=True)
    for expected in (
        "pi11.local: sudo does not work (.*Incorrect sudo password)",
        "pi12.local: its host key has changed.*\n.*ssh-keygen -R pi12.local",
        "pi13.local: Debian .* has no Python",
        "pi14.local: it is not reachable",
        f"{first}: it is the same board as pi11.local",
        f"{third}: the login was refused .*\n.*ssh-copy-id bert@{third}",
    ):
        assert re.search(expected, printed), printed
    without_terminal = laptop.run(f"make boards BOARDS={third} </dev/null", fails=True)
    assert "needs its passphrase" in without_terminal
    assert not (laptop.clone / "ansible/inventory.yml").exists()
    assert not (laptop.home / ".config").exists()


@pytest.mark.soak
def test_runs_can_be_repeated_also_in_a_world_writable_clone(laptop: Laptop) -> None:
    laptop.run("chmod -R 777 .")
    # An overlay may give a file of the image two inode numbers. Then lslocks cannot name it.
    Board(12).run("rm", "-f", "/var/lib/dpkg/lock-frontend")
    hold = Board(12).container_command("python3", "-c", HOLD_APT_LOCK)
    with subprocess.Popen(hold, stdin=subprocess.PIPE) as apt, laptop.start(MAKE_BOARDS) as first:
        first.wait_for(r"Waiting for apt .* on pi12\.local\.")
        apt.communicate(b"\n")
        first.wait_for("has the program")
        first.type("\x03")
        assert first.finish() != 0
    begun = own_files(laptop)
    laptop.run(MAKE_BOARDS)
    laptop.run(FIRST_COMMANDS)
    complete = own_files(laptop)
    assert begun.items() < complete.items()

    laptop.run(MAKE_BOARDS)
    laptop.assert_no_board_changed()
    assert "BOARDS lacks pi12.local" in laptop.run("make boards BOARDS=pi11.local", fails=True)
    assert own_files(laptop) == complete

    inventory = laptop.clone / "ansible/inventory.yml"
    text = inventory.read_text()
    inventory.write_text(text.replace("raftpi_timing", "raftpi_timming"))
    assert "raftpi_timming" in laptop.run("make boards", fails=True)
    inventory.write_text(text.replace(f"[{USER}]", "[bert]"))
    printed = " ".join(laptop.run("make boards YES=1", fails=True).split())
    assert "has no account for bert" in printed
    assert f"Still accepted: the user {USER} (group raftpi)" in printed
    assert "raftpi" in Board(11).run("id", "-nG", USER).split()
    assert Board(11).attempt("id", "bert").returncode != 0
    inventory.unlink()
    laptop.answer(MAKE_BOARDS, "y")
    laptop.assert_no_board_changed()
    assert own_files(laptop) == complete
