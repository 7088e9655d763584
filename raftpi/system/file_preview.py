"""Let one command see new files at their real paths, in a mount namespace of its own.

That needs root on Linux, with the right to mount. As a script, this file reads the changes from its
standard input, mounts them, and runs its arguments. So it imports only the standard library.
"""

import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Container, Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path

LAUNCHER = (sys.executable, "-IS", __file__)
# The exit code of a shell for a command that it cannot run.
CANNOT_RUN = 126
CLONE_NEWNS = 0x20000
MS_BIND, MS_REC, MS_SLAVE = 0x1000, 0x4000, 0x80000

# For the parts of each path, the file with its new content, or None if it is removed.
_Changes = dict[tuple[str, ...], str | None]


@cache
def can_preview() -> bool:
    """Return whether `LAUNCHER` works here. Containers and sandboxes may forbid it also to root."""
    if sys.platform != "linux" or os.geteuid():
        return False
    words = [*LAUNCHER, "/bin/sh", "-c", ":"]
    done = subprocess.run(words, input=pack_changes({}), capture_output=True, check=False)
    return not done.returncode


def pack_changes(changes: Mapping[Path, Path | None]) -> bytes:
    """Return the standard input of `LAUNCHER`.

    `changes` has, for each absolute path without symbolic links, the file that is seen there, or
    None if nothing is.
    """
    return json.dumps({str(path): new and str(new) for path, new in changes.items()}).encode()


def _run(words: list[str]) -> None:
    changes = {Path(path).parts[1:]: new for path, new in json.load(sys.stdin.buffer).items()}
    _call("unshare", CLONE_NEWNS)
    _call("mount", None, b"/", None, MS_REC | MS_SLAVE, None)  # no mount of ours gets out
    working_directory = os.open(".", os.O_PATH)
    _show(Path("/"), changes)
    os.fchdir(working_directory)
    with suppress(OSError):  # it may be covered now, or deleted
        os.chdir(Path.cwd())
    os.dup2(os.open(os.devnull, os.O_RDONLY), sys.stdin.fileno())
    for ignored_by_python in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(ignored_by_python, signal.SIG_DFL)
    os.execv(words[0], words)


def _show(directory: Path, changes: _Changes) -> None:
    """Mount the changes below a directory. Nothing is written to a real file system."""
    direct = {parts[0]: new for parts, new in changes.items() if len(parts) == 1}
    files = {name: new for name, new in direct.items() if new}
    below: dict[str, _Changes] = {}
    for (name, *rest), new in changes.items():
        if rest and (new or name not in direct):
            below.setdefault(name, {})[tuple(rest)] = new
    new_files = {name for name in files if not (directory / name).is_file()}
    new_directories = {name for name in below if not (directory / name).is_dir()}
    if hidden := (direct.keys() - files.keys()) | new_files | new_directories:
        _cover(directory, without=hidden)
    for name, new in files.items():
        if name in new_files:
            (directory / name).touch(exist_ok=False)
        _bind(new, directory / name)
    for name, changes_below in below.items():
        if name in new_directories:
            (directory / name).mkdir()
        _show(directory / name, changes_below)


def _cover(directory: Path, without: Container[str]) -> None:
    """Hide a directory below a directory in memory, which shows its other entries."""
    os.chdir(directory)  # relative names go on leading to the hidden entries
    found = Path().stat()
    options = f"uid={found.st_uid},gid={found.st_gid}".encode()
    _call("mount", b"tmpfs", bytes(directory), b"tmpfs", 0, options)
    if directory == directory.parent:  # a process does not see by itself what covers its root
        os.chroot("/..")
    for entry in Path().iterdir():
        if entry.name in without:
            continue
        path = directory / entry
        with suppress(FileNotFoundError):  # it was just deleted
            if entry.is_symlink():
                path.symlink_to(entry.readlink())
                continue
            if entry.is_dir():
                path.mkdir()
            else:
                path.touch(exist_ok=False)
            _bind(entry.name, path)
    shutil.copystat(".", directory)


def _bind(source: str, path: Path) -> None:
    _call("mount", os.fsencode(source), bytes(path), None, MS_BIND | MS_REC, None)


def _call(name: str, *arguments: bytes | int | None) -> None:
    import ctypes  # not above: the process that starts the script has no use for its memory

    words = [ctypes.c_ulong(one) if isinstance(one, int) else one for one in arguments]
    if ctypes.CDLL(None, use_errno=True)[name](*words):
        raise OSError(ctypes.get_errno(), f"{name}: {os.strerror(ctypes.get_errno())}")


if __name__ == "__main__":
    try:
        _run(sys.argv[1:])
    except OSError as error:
        print(f"raftpi: the new files cannot be shown at their paths: {error}", file=sys.stderr)
        sys.exit(CANNOT_RUN)
