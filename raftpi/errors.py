"""The exceptions of raftpi and their exit codes.

Every exception that raftpi raises on purpose is a `RaftpiError`. The command line and the daemon
end with its `exit_code`. The codes are a public interface: systemd does not restart the daemon
after 10 to 12, 15 and 16, because a restart would not solve those problems.
"""


class RaftpiError(Exception):
    """The base class of all exceptions that raftpi raises on purpose."""

    exit_code = 1


# --- failed calls of a client ---------------------------------------------------------------


class Refused(RaftpiError):
    """The request was rejected. Nothing was changed, and repeating it does not help."""

    exit_code = 1


class PermissionDenied(Refused):
    """The client key or token lacks a permission for the request. The message names it."""


class Timeout(RaftpiError):
    """No answer came in time. The outcome is unknown: a write may have taken effect or not."""

    exit_code = 3


class Unavailable(RaftpiError):
    """There is no leader, no quorum or no connection. Nothing was changed.

    `missing` is "connection" if a node that is needed cannot be reached, "quorum" if the nodes that
    answer have no majority, and else "".
    """

    exit_code = 4

    def __init__(self, *args: object, missing: str = "") -> None:
        super().__init__(*args)
        self.missing = missing


class UsageError(RaftpiError):
    """An argument, an option or the state of the client is not valid."""

    exit_code = 2


class DecodeError(RaftpiError, ValueError):
    """A key or value was read as text or JSON, but its bytes are not UTF-8 or not JSON."""


class LockTaken(Unavailable):
    """Somebody else held the lock until the time to wait was over."""


class LeaseLost(RaftpiError):
    """The lease has ended, or soon will. Its keys are deleted then, and its locks are released."""

    exit_code = 5


class LockLost(LeaseLost):
    """The program no longer holds the lock. Somebody else may hold it now."""


# --- why a node does not start, or stops ----------------------------------------------------


class ConfigurationError(RaftpiError):
    """The configuration file is missing, malformed or contradictory."""

    exit_code = 10


class DirectoryRefused(RaftpiError):
    """The data directory is in use, or belongs to another node or to a replaced cluster."""

    exit_code = 11


class DamagedData(RaftpiError):
    """The data directory is damaged and needs manual action."""

    exit_code = 12


class StorageFailure(RaftpiError):
    """Reading, writing or syncing failed, or a socket could not be opened. The node stops."""

    exit_code = 13


class NoSpace(RaftpiError):
    """The disk has too little free space to start."""

    exit_code = 14


class NewerVersion(RaftpiError):
    """The data directory was written by a newer version of raftpi."""

    exit_code = 15


class KeyProblem(RaftpiError):
    """A client key or node key is missing, unreadable, readable by others, or the wrong one."""

    exit_code = 16


class NotEnoughMemory(RaftpiError):
    """The data does not fit into the memory of this machine."""

    exit_code = 17


# --- received data --------------------------------------------------------------------------


class ProtocolError(RaftpiError):
    """Received bytes are not a valid frame, request or command. They are dropped and counted."""
