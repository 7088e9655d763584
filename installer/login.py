"""Log in to the boards, and wait until they can be installed."""

import getpass
import sys
import time
from contextlib import ExitStack

from installer import checks, ssh_keys
from installer.board import Board
from installer.playbooks import Ansible
from raftpi.errors import UsageError

APT_POLL_S = 5
APT_LIMIT_S = 1800
LAST_LINE = "No board was changed. When this is solved, run the same command again."


def log_in(ansible: Ansible, stack: ExitStack) -> list[Board]:
    """Return the boards. In a terminal, ask for what they need, and keep it until `stack` ends."""
    boards = ansible.probe()
    # A Zero in power save misses some queries of mDNS.
    if any(board.is_name_unknown for board in boards):
        boards = ansible.probe()
    if not sys.stdin.isatty():
        return boards
    if _unlock_keys(boards, stack):
        boards = ansible.probe()
    if not any(board.needs_sudo_password for board in boards):
        return boards
    ansible.sudo_password = getpass.getpass("Password for sudo on the boards: ")
    return ansible.probe()


def allow_new_connections(ansible: Ansible, stack: ExitStack) -> None:
    """Ask for a passphrase that `log_in` did not need, because earlier connections were open."""
    if sys.stdin.isatty():
        _unlock_keys(ansible.probe(connects_again=True), stack)


def _unlock_keys(boards: list[Board], stack: ExitStack) -> bool:
    """Ask for the passphrases that refused logins may need. Return whether there were any."""
    keys = {key for board in boards if board.refuses_key for key in ssh_keys.locked_keys(board)}
    if keys:
        stack.enter_context(ssh_keys.unlocked(sorted(keys)))
    return bool(keys)


def wait_until_ready(
    ansible: Ansible, boards: list[Board], if_lost: str, *, allows_silent: bool = False
) -> list[Board]:
    """Wait for apt and cloud-init, and return the boards. Raises UsageError with all problems.

    `if_lost` is the advice for a cluster with a board that cannot be reached. With
    `allows_silent`, such a board alone is no reason to stop.
    """
    began_s = _now_s()
    reported = ""
    while True:
        silent = [one for one in boards if one.is_silent and any(b.is_installed for b in boards)]
        found = checks.problems(boards, _now_s())
        if found and not (allows_silent and found == checks.login_problems(silent)):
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
        boards = ansible.probe()
    raise refusal([*found, if_lost] if silent else found)


def reached(boards: list[Board]) -> list[Board]:
    """Return the boards that can be used, and warn of the others. Raises UsageError."""
    found = [board for board in boards if board.is_usable]
    problems = checks.login_problems(boards)
    if not found:
        raise refusal(problems)
    for problem in problems:
        print(f"WARNING: {problem}")
    return found


def refusal(problems: list[str]) -> UsageError:
    return UsageError("\n\n".join([*problems, LAST_LINE]))


def _now_s() -> float:
    return time.time()  # noqa: TID251 - the dates of the boards are compared with it
