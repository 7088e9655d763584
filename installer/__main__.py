"""The steps of `make boards`. Each can be repeated, so that an interrupted run can be too."""

import base64
import getpass
import shutil
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from installer import checks, credentials, inventory, next_steps, playbooks, ssh_keys
from installer.board import Board
from raftpi.errors import KeyProblem, UsageError
from raftpi.system.durable_file import replace_file

INVENTORY = playbooks.DIRECTORY / "inventory.yml"
APT_POLL_S = 5
APT_LIMIT_S = 1800


def main(words: Sequence[str]) -> int:
    """Set up the boards `[USER@]HOST`, or those of the inventory. Return the exit code."""
    try:
        with ExitStack() as stack:
            _set_up(inventory.parse_targets(words), stack)
    except (UsageError, KeyProblem, OSError) as error:
        print(f"\n{error}", file=sys.stderr)
        return 1
    except (KeyboardInterrupt, EOFError):
        print("\nInterrupted. Run the same command again to go on.", file=sys.stderr)
        return 130
    return 0


def _set_up(targets: Sequence[tuple[str, str]], stack: ExitStack) -> None:
    has_inventory = INVENTORY.exists() or INVENTORY.is_symlink()
    if not has_inventory and not targets:
        raise UsageError(inventory.USAGE)
    if not shutil.which("ssh"):
        raise UsageError("ssh is missing. On Debian and Ubuntu: sudo apt install openssh-client")
    source = INVENTORY
    if not has_inventory:
        source = Path(stack.enter_context(tempfile.TemporaryDirectory()), "inventory.json")
        source.write_text(inventory.probe_text(targets))

    print("Looking at the boards.", flush=True)
    boards, sudo_password = _log_in(source, stack)
    if has_inventory and targets and not inventory.are_same(targets, boards):
        raise UsageError(
            f"{INVENTORY} has other boards: {' '.join(board.target for board in boards)}. It is "
            "never overwritten.\nEdit it and run `make boards` without BOARDS, or move it away to "
            "set up another cluster.\ndocs/MEMBERS.md says how to add or replace a board."
        )
    _wait_until_ready(boards, source, sudo_password)

    if not INVENTORY.exists():
        # The inventory comes last, because a run that finds one creates no key and no token.
        public_key = credentials.ensure_key()
        text = inventory.text(boards, public_key, credentials.create_token(playbooks.DIRECTORY))
        replace_file(INVENTORY, text.encode(), mode=0o644)
        print(f"Wrote {INVENTORY}.", flush=True)
    playbooks.install(INVENTORY, sudo_password)
    _hand_over(playbooks.probe(INVENTORY, sudo_password))


def _log_in(source: Path, stack: ExitStack) -> tuple[list[Board], str]:
    """Return the boards and the password for sudo. In a terminal, ask for what they need."""
    boards = playbooks.probe(source, "")
    if not sys.stdin.isatty():
        return boards, ""
    keys = {key for board in boards if board.refuses_key for key in ssh_keys.locked_keys(board)}
    if keys:
        stack.enter_context(ssh_keys.unlocked(sorted(keys)))
        boards = playbooks.probe(source, "")
    if not any(board.needs_sudo_password for board in boards):
        return boards, ""
    sudo_password = getpass.getpass("Password for sudo on the boards: ")
    return playbooks.probe(source, sudo_password), sudo_password


def _wait_until_ready(boards: Sequence[Board], source: Path, sudo_password: str) -> None:
    """Wait for apt and cloud-init. Raises UsageError with all problems of all boards."""
    began_s = _now_s()
    reported = ""
    while not (found := checks.problems(boards, _now_s(), has_inventory=source == INVENTORY)):
        busy = ", ".join(board.host for board in boards if board.is_busy)
        if not busy:
            return
        if _now_s() - began_s > APT_LIMIT_S:
            found = [f"{busy}: apt or cloud-init does not end.\n    Look there with: ps axf"]
            break
        if busy != reported:
            print(f"Waiting for apt or the first boot to end on {busy}.", flush=True)
            reported = busy
        time.sleep(APT_POLL_S)
        boards = playbooks.probe(source, sudo_password)
    last_line = "No board was changed. When this is solved, run the same command again."
    raise UsageError("\n\n".join([*found, last_line]))


def _now_s() -> float:
    return time.time()  # noqa: TID251 - the dates of the boards are compared with it


def _hand_over(boards: Sequence[Board]) -> None:
    facts = next((board.facts for board in boards if "installed" in board.facts), None)
    if facts is None:
        raise UsageError("The boards no longer answer. Run the same command again.")
    trusted, rights = base64.b64decode(facts["trusted"]), base64.b64decode(facts["rights"])
    has_access = credentials.use_cluster(trusted, rights)
    failure = credentials.contact_cluster() if has_access else ""
    path_line = next_steps.link_command()
    print(next_steps.text(facts["dashboards"].split(), path_line, has_access=has_access))
    if failure:
        print(f"\nWARNING: on this computer, `raftpi status` has failed:\n{failure}")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
