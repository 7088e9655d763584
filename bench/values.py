"""Values for writes. Each is new, because the history skips a write that changes no value."""

from itertools import count

PADDING = b"v"
NUMBER_BYTES = 12
_numbers = count()


def new_value(size_bytes: int) -> bytes:
    """Return a value that differs from all earlier ones of this process."""
    return (b"%0*d" % (NUMBER_BYTES, next(_numbers))).ljust(size_bytes, PADDING)


def is_value(found: bytes, size_bytes: int) -> bool:
    """Return whether `new_value` can have returned this."""
    return found[NUMBER_BYTES:] == PADDING * (size_bytes - NUMBER_BYTES)
