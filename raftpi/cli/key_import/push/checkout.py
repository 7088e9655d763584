"""Asks git which names in a directory it ignores, and which it has not checked out."""

import os
import subprocess
from collections import defaultdict
from collections.abc import Iterable
from functools import cache
from pathlib import Path

from raftpi.cli.output import shown
from raftpi.errors import Refused

# A hook of git gets these, and they would name its repository instead of the directory's.
_REPOSITORY_VARIABLES = ("GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE")
# The mode of a submodule in the index.
_SUBMODULE = b"160000 "


def ignored_names(directory: Path, names: Iterable[bytes]) -> set[bytes]:
    """Return those relative paths that git ignores and does not track. They need not exist.

    Each path follows the rules of the nearest checkout, and an ignored checkout is ignored as a
    whole. The rules of a checkout that ignores `directory` itself do not count, because that is a
    directory of generated files. Raises Refused if git cannot answer.
    """
    top, checkout_of = _absolute(directory), cache(_checkout_of)
    # For each checkout, the paths to ask about, and the names that each answer decides.
    questions: dict[bytes, dict[bytes, list[bytes]]] = defaultdict(lambda: defaultdict(list))
    for name in names:
        path = b"%b/%b" % (top, name)
        while len(path) > len(top) and (checkout := checkout_of(_parent(path))) is not None:
            questions[checkout][path[len(checkout) + 1 :]].append(name)
            path = checkout
    ignored = set()
    for checkout, paths in questions.items():
        own_path = top[len(checkout) + 1 :]
        found = _ask(checkout, [*paths, own_path] if own_path else paths)
        if own_path not in found:
            ignored |= {name for path in found for name in paths[path]}
    return ignored


def in_missing_submodules(directory: Path, names: Iterable[bytes]) -> set[bytes]:
    """Return those relative paths whose submodule is not checked out. See `ignored_names`."""

    @cache
    def submodules(checkout: bytes | None) -> tuple[bytes, ...]:
        if checkout is None:
            return ()
        entries = _git(checkout, ["ls-files", "--stage", "-z"])
        paths = [entry.partition(b"\t")[2] for entry in entries if entry.startswith(_SUBMODULE)]
        return tuple(b"%b/%b/" % (checkout, path) for path in paths)

    top, checkout_of = _absolute(directory), cache(_checkout_of)
    paths = {b"%b/%b" % (top, name): name for name in names}
    # A submodule that is checked out is the nearest checkout of its own files.
    return {
        name
        for path, name in paths.items()
        if path.startswith(submodules(checkout_of(_parent(path))))
    }


def _absolute(directory: Path) -> bytes:
    return os.fsencode(directory.resolve()).rstrip(b"/")


def _checkout_of(directory: bytes) -> bytes | None:
    while not os.path.lexists(directory + b"/.git"):
        if not directory:
            return None
        directory = _parent(directory)
    return directory


def _parent(path: bytes) -> bytes:
    return path.rpartition(b"/")[0]


def _ask(checkout: bytes, paths: Iterable[bytes]) -> set[bytes]:
    # With "./", a colon at the start is part of the name. With its index, check-ignore would
    # compare each path with all tracked files.
    listed = b"".join(b"./%b\0" % path for path in paths)
    matches = _git(checkout, ["check-ignore", "--no-index", "--stdin", "-z"], listed)
    if not matches:
        return set()
    return {path.removeprefix(b"./") for path in matches} - _git(checkout, ["ls-files", "-z"])


def _git(checkout: bytes, words: list[str], given: bytes = b"") -> set[bytes]:
    """Return the paths that a command of git prints."""
    variables = {name: os.environ[name] for name in os.environ.keys() - _REPOSITORY_VARIABLES}
    try:
        done = subprocess.run(
            ["git", *words],
            cwd=checkout or b"/",
            env=variables,
            input=given,
            capture_output=True,
            check=False,
        )
    except OSError as error:
        raise _no_answer(checkout, f"git cannot be run: {error.strerror}") from error
    if done.returncode not in (0, 1):  # check-ignore ends with 1 if nothing is ignored
        raise _no_answer(checkout, f"git says: {shown(b' '.join(done.stderr.split()))}")
    return set(done.stdout.split(b"\0")[:-1])


def _no_answer(checkout: bytes, reason: str) -> Refused:
    return Refused(
        f"cannot tell which files git ignores in the checkout {shown(checkout)}, so nothing was "
        f"changed. {reason}"
    )
