"""Make the command `raftpi` available in all directories, and say what to type next."""

import shlex
import shutil
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

from installer import access, credentials
from installer.board import Board
from installer.members import current
from installer.rules.health import unfinished_upgrade
from installer.state import State

COMMAND = Path(sys.executable).with_name("raftpi")
NO_ACCESS = "The inventory lists no key of this computer. To add one: make boards YES=1"
KEY_REMOVED = """\
The cluster no longer accepts the key of this computer. To get a new one:
        mv ~/.config/raftpi/client.key ~/.config/raftpi/removed.key
        make boards YES=1"""
NO_DASHBOARD = """\
The dashboard on {} is enabled, but does not run. To see why, run there:
        journalctl -u raftpi-web -n 20"""
COMMANDS = """\
Next, type:
    raftpi status                   # in any directory
    raftpi put temperature 72.5
    make show                       # in this directory; then pull a cable"""


def link_command() -> str:
    """Link ~/.local/bin/raftpi, unless that is taken.

    Returns the line of shell that is still needed so that `raftpi` is this clone's, or "".
    """
    link = Path.home() / ".local/bin/raftpi"
    if not link.exists():
        link.parent.mkdir(parents=True, exist_ok=True)
        link.unlink(missing_ok=True)  # a link into a deleted clone
        link.symlink_to(COMMAND)
    found = shutil.which("raftpi")
    if found and COMMAND.samefile(found):
        return ""
    directory = "~/.local/bin" if COMMAND.samefile(link) else shlex.quote(str(COMMAND.parent))
    return f'export PATH={directory}:"$PATH"'


def use_cluster(states: Sequence[State]) -> bool:
    """Give this computer the keys and addresses of the boards. Return whether they accept it."""
    return any(
        credentials.use_cluster(one.text("trusted.toml").encode(), one.text("rights.toml").encode())
        for one in current(states)[:1]
    )


def after_playbook(states: Sequence[State]) -> None:
    """Let this computer use the cluster, and say so if it could not before."""
    is_first = not credentials.key_path().with_name("trusted.toml").exists()
    if use_cluster(states) and is_first:
        parts = ["This computer can now use the cluster. Try: raftpi status", _path_advice()]
        print("\n" + "\n".join(filter(None, parts)))


def report(
    states: Sequence[State],
    advice: str,
    left: Sequence[str],
    verdict_of: Callable[[Board], str],
    *,
    is_new: bool = False,
) -> str:
    """Let this computer use the cluster, and return the last lines of `make boards`.

    Only a cluster that `is_new` gets the first commands to try.
    """
    source, has_access = (current(states) or states)[0], use_cluster(states)
    parts = ["To change the cluster, edit ansible/inventory.yml and run `make boards`.", advice]
    failing = [one for one in current(states) if one.lacks_dashboard]
    left = [*left, *(NO_DASHBOARD.format(one.wanted.name) for one in failing)]
    left += unfinished_upgrade(source.text("status"))
    working = [one for one in source.members if one["id"] not in {state.id for state in failing}]
    if dashboards := [member["web"] for member in working if "web" in member]:
        parts.append(f"Dashboard: {' or '.join(dashboards)}")
        if has_access and credentials.token_path().exists():
            parts[-1] += "\nThis prints the token for it: cat ~/.config/raftpi/token"
    elif has_access:
        parts.append("To see the dashboard, run `make show` and open the link in its last line.")
    parts.append(_path_advice())
    is_healthy, verdict = credentials.check_cluster() if has_access else (False, "")
    if not has_access and not source.wanted.is_insecure:
        is_removed = credentials.public_key() in access.removed_identities(states)
        left = [*left, KEY_REMOVED if is_removed else NO_ACCESS]
    elif is_new and is_healthy and not left:
        parts.append(COMMANDS)
    # This computer may be unable to reach a cluster that works.
    on_board = "" if is_healthy else verdict_of(source.board).strip()
    if on_board.splitlines()[:1] not in ([], verdict.splitlines()[:1]):
        parts.append(f"`raftpi status --check` on {source.wanted.name}:\n{on_board}")
    parts.append(verdict and f"`raftpi status --check` on this computer:\n{verdict}")
    if left:
        parts.append("\n    ".join(["Left to do:", *left]))
    return "\n\n".join(filter(None, parts))


def _path_advice() -> str:
    line = link_command()
    return line and (
        "So that your shell finds raftpi, type this line, and add it to ~/.bashrc or "
        f"~/.zshrc:\n    {line}"
    )
