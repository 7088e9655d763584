"""For whom a program writes. The history shows it beside the name of the client key."""

import os
from contextvars import ContextVar
from functools import lru_cache

# The gateway sets this for each request. Otherwise a program acts for its Unix user.
ACTS_FOR: ContextVar[bytes | None] = ContextVar("acts_for", default=None)


def acts_for() -> bytes:
    """Return what this thread or task declares in its commands."""
    declared = ACTS_FOR.get()
    return _unix_user(os.geteuid()) if declared is None else declared


@lru_cache(maxsize=1)
def _unix_user(uid: int) -> bytes:
    """Return "user NAME". With sudo, that is the person who has called it."""
    name = os.environ.get("SUDO_USER") if uid == 0 else None
    return os.fsencode(f"user {name or _name_of(uid)}")


def _name_of(uid: int) -> str:
    try:
        import pwd

        return pwd.getpwuid(uid).pw_name
    except (ImportError, KeyError):  # a browser has no users, and a container may have no names
        return str(uid)
