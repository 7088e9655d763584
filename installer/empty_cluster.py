"""Keep an owner who has lost all SD cards from starting her services on an empty store."""

from collections.abc import Sequence

from installer import members, paths
from installer.board import Board
from installer.request import Request
from installer.rules import restore
from installer.state import State
from raftpi.errors import UsageError

NO_DATA = """\
No board has data, but this inventory may have been used before. If you have lost a cluster, do not
start an empty cluster, which your services and programs would use. Restore a backup instead:
    make boards-restore raftpi_backup_file=FILE raftpi_replace_all_keys=true"""


def check(states: Sequence[State], listed: Sequence[Board], request: Request) -> None:
    """Ask before a run that would start an empty cluster. Raises UsageError and OSError.

    The owner is not asked again for an inventory that was written for these blank boards.
    """
    surveys = [one.survey for one in states]
    if lines := restore.unfinished_lines(surveys, bool(members.of_leader(states))):
        raise UsageError("\n".join(lines))
    # A new cluster needs all boards, and a board that is off may have data.
    is_empty = len(states) >= len(listed) and not any(one.has_data for one in states)
    if not is_empty or request.is_dry or paths.NEW_CLUSTER.exists():
        return
    print(NO_DATA)
    request.confirm("Start an empty cluster?")
    paths.NEW_CLUSTER.write_text("agreed\n")


def is_first() -> bool:
    """Return whether the inventory was written for the cluster that is to start. Raises OSError."""
    return paths.NEW_CLUSTER.exists() and not paths.NEW_CLUSTER.read_bytes()
