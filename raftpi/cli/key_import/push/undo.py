"""Whether `raftpi revert` can undo an import, and the command that does so."""

import os
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.connection import find
from raftpi.cli.key_import.target import TargetCluster
from raftpi.cli.key_import.wanted_keys import Changes
from raftpi.cli.output import print_note
from raftpi.cli.shell_word import shell_word
from raftpi.errors import RaftpiError, Refused
from raftpi.formats.units import shown_bytes
from raftpi.kv.history import USUAL_LIMITS
from raftpi.system.paths import expand_home

if TYPE_CHECKING:
    from argparse import Namespace


def refuse_irreversible(changes: Changes, limit_bytes: int) -> None:
    """Raise Refused if the old values fit into no transaction of `limit_bytes`, or no history."""
    found = changes.found
    keys = [key for key in (*changes.lasting, *changes.deleted) if key not in found.leases]
    size_bytes = sum(2 * len(key) + len(found.old_value(key) or b"") for key in keys)
    limit_bytes = min(limit_bytes, USUAL_LIMITS.kept_chains_bytes)
    if size_bytes > limit_bytes:
        raise Refused(
            f"`revert` could not undo this: the old values take {size_bytes} bytes, but it can "
            f"put back only {shown_bytes(limit_bytes)}. Nothing was changed. If you mean it, make "
            "a backup, and add --force"
        )


def revert_command(target: TargetCluster, prefix: bytes, revision: int) -> str | None:
    """Return the command that undoes the changes from this revision on, or None and say why not."""
    try:
        target.client.revert(prefix, to=revision - 1, prefix=True, dry_run=True)
    except RaftpiError as error:  # the import is done, and must not seem to have failed
        print_note(f"the import is done, but cannot be undone now. `revert` would say: {error}")
        return None
    options = ["--prefix", "--to", str(revision - 1), *cluster_words(target.arguments)]
    name = os.fsdecode(prefix)
    words = [*options, "--", name] if name.startswith("-") else [name, *options]
    return " ".join(["raftpi revert", *map(shell_word, words)])


def cluster_words(arguments: "Namespace") -> list[str]:
    """Return the options that name the cluster of this command in any shell and directory."""
    variables = {} if arguments.config or arguments.dir else os.environ
    words = []
    if directory := find(arguments).directory:
        words += ["--dir", _absolute(directory)]
    elif endpoints := arguments.endpoints or variables.get("RAFTPI_ENDPOINTS"):
        words += ["--endpoints", endpoints]
    elif config := arguments.config or variables.get("RAFTPI_CONFIG"):
        words += ["--config", _absolute(config)]
    if key := arguments.key_file or os.environ.get("RAFTPI_KEY"):
        words += ["--key", _absolute(key)]
    return words


def _absolute(path: str) -> str:
    return str(Path(expand_home(path)).absolute())
