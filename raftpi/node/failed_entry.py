"""What a node and the commands say if applying an entry of the log raises an exception.

Every command has a result, so this takes a bug. The entry fails in the same way on every node and
at every start, and only a new cluster from the state before it helps.
"""

# The option of `raftpi recover` and `raftpi export --directory` that takes this state.
BEFORE_FAILED_ENTRY = "--before-failed-entry"


class EntryFailed(RuntimeError):
    """A committed entry could not be applied.

    This is no `RaftpiError`, so that the daemon prints the traceback of its cause.
    """

    def __init__(self, first_index: int, last_index: int) -> None:
        """Take the indexes of the entries that were applied together."""
        which = f"log entry {first_index}"
        if last_index != first_index:
            which = f"one of the log entries {first_index} to {last_index}"
        super().__init__(
            f"{which} cannot be applied. If that happens at every start, install a later release, "
            f"or continue from the state before it: `raftpi recover {BEFORE_FAILED_ENTRY}`"
        )
