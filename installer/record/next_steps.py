"""Make the command `raftpi` available in all directories, and say what to type next."""

import shlex
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from installer.computer import clone_cluster, credentials, known_clusters, notes
from installer.facts import access
from installer.facts.board import Board
from installer.facts.members import current
from installer.facts.state import State
from installer.paths import COMMAND
from installer.rules.record import identity
from raftpi.client.find_cluster import choosing_line, cluster_label

NO_ACCESS = (
    "The inventory lists no key of this computer. To add one, run `make boards` in a terminal."
)
KEY_REMOVED = """\
The cluster no longer accepts the key of this computer. To get a new one, run in a terminal:
        mv {0}/client.key {0}/removed.key
        make boards"""
NO_DASHBOARD = """\
The dashboard on {} is enabled, but does not run. To see why, run there:
        journalctl -u raftpi-web -n 20"""
SEVERAL_CLUSTERS = """\
This computer knows several clusters, so `raftpi` and your programs must name one.
For the cluster of this clone, type:
    {}"""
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
    for source in current(states)[:1]:
        trusted, rights = (source.text(name).encode() for name in ("trusted.toml", "rights.toml"))
        if directory := credentials.use_cluster(trusted, rights, clone_cluster.directory()):
            notes.write_cluster(directory)
            credentials.use_new_token({*map(identity, access.wanted(states))})
            return True
    return False


def after_playbook(states: Sequence[State]) -> None:
    """Let this computer use the cluster, and say so if it could not before."""
    is_first = clone_cluster.directory() not in known_clusters.directories()
    if use_cluster(states) and is_first:
        first = "This computer can now use the cluster. Try: raftpi status"
        print("\n" + "\n".join(filter(None, [first, _path_advice(), _choice_advice()])))


class Report(NamedTuple):
    """The `text` for the end of `make boards`, and the lines that it adds to "Left to do"."""

    text: str
    left: list[str]


def report(
    states: Sequence[State],
    advice: str,
    verdict_of: Callable[[Board], str],
    *,
    is_new: bool = False,
) -> Report:
    """Let this computer use the cluster, and return the last lines of `make boards`.

    Only a cluster that `is_new` gets the first commands to try.
    """
    source, has_access = (current(states) or states)[0], use_cluster(states)
    parts = ["To change the cluster, edit ansible/inventory.yml and run `make boards`.", advice]
    failing = [one for one in current(states) if one.lacks_dashboard]
    left = [NO_DASHBOARD.format(one.wanted.name) for one in failing]
    working = [one for one in source.members if one["id"] not in {state.id for state in failing}]
    if dashboards := [member["web"] for member in working if "web" in member]:
        parts.append(f"Dashboard: {' or '.join(dashboards)}")
        if token := credentials.find_token({*map(identity, source.tokens)}):
            parts[-1] += f"\nThis prints the token for it: cat {_in_shell(token)}"
    elif has_access:
        parts.append("To see the dashboard, run `make show` and open the link in its last line.")
    parts += [_path_advice(), _choice_advice() if has_access else ""]
    is_healthy, verdict = credentials.check_cluster() if has_access else (False, "")
    if not has_access and not source.wanted.is_insecure:
        is_removed = credentials.public_key() in access.removed_identities(states)
        directory = _in_shell(credentials.key_path().parent)
        left = [*left, KEY_REMOVED.format(directory) if is_removed else NO_ACCESS]
    elif is_new and is_healthy and not left:
        parts.append(COMMANDS)
    # This computer may be unable to reach a cluster that works.
    on_board = "" if is_healthy else verdict_of(source.board).strip()
    if on_board.splitlines()[:1] not in ([], verdict.splitlines()[:1]):
        parts.append(f"`raftpi status --check` on {source.wanted.name}:\n{on_board}")
    parts.append(verdict and f"`raftpi status --check` on this computer:\n{verdict}")
    return Report("\n\n".join(filter(None, parts)), left)


def _path_advice() -> str:
    line = link_command()
    return line and (
        "So that your shell finds raftpi, type this line, and add it to ~/.bashrc or "
        f"~/.zshrc:\n    {line}"
    )


def _choice_advice() -> str:
    """Return how to name each cluster, or "" if `raftpi` needs no name."""
    own = credentials.key_path()
    others = [one for one in known_clusters.directories() if one != own.parent]
    if not others:
        return ""
    lines = [SEVERAL_CLUSTERS.format(choosing_line("RAFTPI_KEY", str(own)))]
    for one in others:
        line = choosing_line("RAFTPI_KEY", str(one / own.name))
        lines += [f"For {cluster_label(one)}:", f"    {line}"]
    return "\n".join([*lines, "To forget a cluster, delete the trusted.toml beside its key."])


def _in_shell(path: Path) -> str:
    return f"~/{shlex.quote(str(path.relative_to(Path.home())))}"
