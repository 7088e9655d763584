"""Checks of what a power cut has left on the cards of a household's boards."""

import hashlib
import os
from pathlib import Path

# What the playbooks and the owner's tasks write. The data of the store is not among it.
DIRECTORIES = ("/etc", "/opt", "/usr/local", "/usr/lib/sysusers.d", "/usr/lib/tmpfiles.d")
# NetworkManager may write this at any time.
OF_THE_SYSTEM = "/etc/resolv.conf"


def installed_files(board):
    """Return the board, path, owner, mode and content of each file, link and directory."""
    root = str(board.path("/"))
    found = set()
    for top in DIRECTORIES:
        for directory, subdirectories, names in os.walk(root + top):
            for name in (*subdirectories, *names):
                path = Path(directory, name)
                found.add((board.name, str(path).removeprefix(root), *_description(path)))
    return {one for one in found if one[1] != OF_THE_SYSTEM}


def _description(path):
    content = ""
    if path.is_symlink():
        content = str(path.readlink())
    elif path.is_file():
        content = hashlib.sha256(path.read_bytes()).hexdigest()
    status = path.lstat()
    return status.st_uid, status.st_gid, status.st_mode, content


def assert_a_cut_changes_no_file(bench, boards):
    """Cut the power, and leave the boards off."""
    before = set().union(*map(installed_files, boards))
    bench.cut_power_and_prove_loss(boards)
    after = set().union(*map(installed_files, boards))
    differing = sorted({one[:2] for one in before ^ after})
    assert not differing, f"{len(differing)} files were not on the cards: {differing[:20]}"


def boot(boards):
    for board in boards:
        board.power_on()
    for board in boards:
        board.wait_until_up()
