"""Log in to the boards, and wait until they can be installed."""

import getpass
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from installer import paths, yaml_text
from installer.computer import inventory
from installer.facts.board import Board
from installer.facts.request import Request
from installer.facts.state import Table
from installer.prepare import checks, slips, ssh_keys
from installer.rules.variables import as_list
from installer.session import Session
from raftpi.errors import UsageError

APT_POLL_S = 5
APT_LIMIT_S = 1800
LAST_LINE = "No board was changed. When this is solved, run the same command again."
NAMED_AS_LOST = "{}: raftpi_lost names it. Keep it off, and delete it in the inventory too."


def log_in(session: Session, inventories: Sequence[Path]) -> list[Board]:
    """Return the boards of these inventories, which the later playbooks use too.

    In a terminal, ask for what the boards need, and keep it until the command ends.
    """
    ansible = session.ansible
    if not ansible.inventories:
        _check_inventory(session)
        print("Looking at the boards.", flush=True)
    ansible.inventories = inventories
    boards = ansible.probe()
    # A Zero in power save misses some queries of mDNS.
    if any(board.is_name_unknown for board in boards):
        boards = ansible.probe()
    if not session.request.has_terminal:
        return boards
    if _unlock_keys(boards, session.stack):
        boards = ansible.probe()
    if not any(board.needs_sudo_password for board in boards):
        return boards
    ansible.sudo_password = getpass.getpass("Password for sudo on the boards: ")
    return ansible.probe()


def allow_new_connections(session: Session) -> None:
    """Ask for a passphrase that `log_in` did not need, because earlier connections were open."""
    if session.request.has_terminal:
        _unlock_keys(session.ansible.probe(connects_again=True), session.stack)


def temporary_inventory(session: Session, hosts: Table) -> Path:
    path = Path(session.stack.enter_context(tempfile.TemporaryDirectory()), "inventory.yml")
    path.write_text(yaml_text.value({"raftpi": {"hosts": hosts}}))
    return path


def _check_inventory(session: Session) -> None:
    inventory.check_syntax()
    session.slips, session.doubts = slips.find(paths.INVENTORY), slips.find_doubts(paths.INVENTORY)
    for slip in [*session.slips, *session.doubts]:
        print(f"WARNING: {slip}")


def _unlock_keys(boards: list[Board], stack: ExitStack) -> bool:
    """Ask for the passphrases that refused logins may need. Return whether there were any."""
    keys = {key for board in boards if board.refuses_key for key in ssh_keys.locked_keys(board)}
    if keys:
        stack.enter_context(ssh_keys.unlocked(sorted(keys)))
    return bool(keys)


def wait_until_ready(
    session: Session, boards: list[Board], *, allows_silent: bool = False
) -> list[Board]:
    """Wait for apt and cloud-init, and return the boards. Raises UsageError with all problems.

    With `allows_silent`, a board that is off beside an installed board is no reason to stop.
    """
    began_s = _now_s()
    reported = ""
    while True:
        found = checks.problems([one for one in boards if not one.is_silent], _now_s())
        may_be_off = allows_silent and any(one.is_installed for one in boards)
        if found or (any(one.is_silent for one in boards) and not may_be_off):
            break
        busy = ", ".join(board.host for board in boards if board.is_busy)
        if not busy:
            return boards
        if _now_s() - began_s > APT_LIMIT_S:
            found = [f"{busy}: apt or cloud-init does not end.\n    Look there with: ps axf"]
            break
        if busy != reported:
            print(f"Waiting for apt or the first boot to end on {busy}.", flush=True)
            reported = busy
        time.sleep(APT_POLL_S)
        boards = session.ansible.probe()
    raise _refusal([*found, *silence_advice(session.request, boards)])


def silence_advice(request: Request, boards: Sequence[Board]) -> list[str]:
    """Return the causes and the ways on for those of the `boards` that are silent."""
    lost = {*as_list(request.variables.get("raftpi_lost"))}
    silent = [one for one in boards if one.is_silent]
    given_up = [one for one in silent if lost & {one.name, *one.aliases}]
    others = [one for one in silent if one not in given_up]
    found = [NAMED_AS_LOST.format(one.name) for one in given_up] + checks.login_problems(others)
    return found + _if_lost(request, boards) if others else found


def _if_lost(request: Request, boards: Sequence[Board]) -> list[str]:
    has_cluster = any(one.is_installed for one in boards)
    if not inventory.exists():
        return [
            "To get the inventory back, it is enough to name the boards that run."
        ] * has_cluster
    if request.playbook == "restore":
        step = "keep it off, delete it in the inventory, and add raftpi_lost=NAME."
    elif has_cluster:
        step = (
            "write its SD card again. Or run this, and delete it in the inventory:\n"
            "    make boards-remove raftpi_board=NAME"
        )
    else:
        step = "delete it in the inventory."
    return [f"If a board is lost for good, {step}"]


def reached(boards: list[Board]) -> list[Board]:
    """Return the boards that can be used, and warn of the others. Raises UsageError."""
    found = [board for board in boards if board.is_usable]
    problems = checks.login_problems(boards)
    if not found:
        raise _refusal(problems)
    for problem in problems:
        print(f"WARNING: {problem}")
    return found


def _refusal(problems: list[str]) -> UsageError:
    return UsageError("\n\n".join([*problems, LAST_LINE]))


def _now_s() -> float:
    return time.time()  # noqa: TID251 - the dates of the boards are compared with it
