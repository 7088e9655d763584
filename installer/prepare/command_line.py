"""Read what the owner has typed after `make`."""

import re
import sys
from collections.abc import Sequence
from pathlib import Path

from installer import paths
from installer.computer import inventory
from installer.facts.request import YES, Request
from installer.prepare import role
from installer.rules.variables import unknown_variables, variable_errors
from raftpi.errors import UsageError

OWN_VARIABLES = ("PLAYBOOK", "BOARDS", "ARGS", "YES", "FORCE", "PYTHON", "VENV")
PATH_VARIABLES = ("raftpi_wheel", "raftpi_backup_file")
# Others could change the inventory or the login, after the installer has checked them.
OPTIONS = re.compile(r"((--check|--diff|-v+|--limit[ =]\S+) )*")
# The others would ignore raftpi_board, and change all boards.
FOR_ONE_BOARD = ("add", "replace", "remove", "rotate-keys", "restore", "start", "stop", "uninstall")


def parse(words: Sequence[str]) -> Request:
    """Read the names of the boards, and the variables of make as NAME=VALUE. Raises UsageError."""
    given = dict(word.split("=", 1) for word in words if re.match(r"\w+=", word))
    names = [word for word in words if not re.match(r"\w+=", word)]
    variables = {name: value for name, value in given.items() if name.startswith("raftpi_")}
    if mistakes := unknown_variables(variables, role.DEFAULTS):
        raise UsageError("\n".join(mistakes))
    switches = {name: True for name in variables if isinstance(role.DEFAULTS.get(name), bool)}
    if mistakes := variable_errors(variables, switches):
        raise UsageError("\n".join(mistakes))
    if variables.get("raftpi_board") == "":
        raise UsageError("raftpi_board is empty. Write the name of a board after the =.")
    for name in variables.keys() & PATH_VARIABLES:
        variables[name] = str(Path(variables[name]).expanduser().absolute())
    playbook = given.get("PLAYBOOK", "")
    if playbook:
        _check_playbook(playbook, given.keys() - variables.keys())
    elif given.get("ARGS") or any("--check" in value for value in given.values()):
        raise UsageError("Only a single playbook takes ARGS, as in: make boards-site ARGS=--check")
    if "raftpi_board" in variables and playbook not in FOR_ONE_BOARD:
        raise UsageError(
            f"Only these playbooks take raftpi_board: {', '.join(FOR_ONE_BOARD)}. To apply the "
            "inventory or a release to one board: make boards-site ARGS='--limit NAME'"
        )
    options = given.get("ARGS", "").split()
    if not OPTIONS.fullmatch("".join(f"{word} " for word in options)):
        raise UsageError(
            "ARGS takes --check, --diff, --limit NAMES and -v. Write a variable as NAME=VALUE, "
            "without ARGS. For a vault, set ANSIBLE_VAULT_PASSWORD_FILE."
        )
    return Request(
        playbook=playbook,
        targets=inventory.parse_targets(names),
        variables=variables,
        options=options,
        says_yes=given.get("YES", "").lower() in YES,
        is_forced=given.get("FORCE", "").lower() in YES,
        has_terminal=sys.stdin.isatty(),
    )


def _check_playbook(playbook: str, names: set[str]) -> None:
    known = sorted(path.stem for path in paths.PLAYBOOKS.glob("*.yml"))
    known = [name for name in known if not name.startswith(("inventory", "describe", "partial"))]
    if playbook not in known:
        raise UsageError(f"There is no playbook {playbook}, only: {', '.join(known)}")
    # Otherwise `make boards-stop BOARD=pi3` would stop all boards.
    if unknown := sorted(name for name in names if name not in OWN_VARIABLES or name == "BOARDS"):
        raise UsageError(
            f"`make boards-{playbook}` does not know {', '.join(unknown)}; leave it out or unset "
            "it. To name a board, write raftpi_board=NAME."
        )
