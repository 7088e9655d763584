"""For whom a program writes. The history shows it beside the name of the client key."""

import os
import sys
from contextvars import ContextVar
from functools import lru_cache

# The gateway sets this for each request. Otherwise a program acts for its Unix user.
ACTS_FOR: ContextVar[bytes | None] = ContextVar("acts_for", default=None)


def acts_for() -> bytes:
    """Return what this thread or task declares in its commands."""
    if sys.platform == "emscripten":
        return b"you"  # a browser has no Unix user, and only its visitor writes and reads
    declared = ACTS_FOR.get()
    return _unix_user(os.geteuid()) if declared is None else declared


@lru_cache(maxsize=1)
def _unix_user(uid: int) -> bytes:
    """Return "user NAME". With sudo, also with `sudo -u`, that is the person who has called it."""
    return os.fsencode(f"user {os.environ.get('SUDO_USER') or _name_of(uid)}")


def _name_of(uid: int) -> str:
    """Return the name of the account, or else $USER, or else the number.

    A service with DynamicUser=yes is not in /etc/passwd, but systemd sets $USER. The account comes
    first, because $USER stays the same when a program changes its user.
    """
    import pwd  # a browser lacks it

    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:  # a container may have no names
        return os.environ.get("USER") or str(uid)
