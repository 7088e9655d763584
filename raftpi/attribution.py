"""When a command has reached the leader, and who has sent it.

From feature level 3 on, the leader puts an attribution before each command of a client in the log.
Its bytes are MARK, its own length, the date, the client key, a zero, and for whom the holder of
that key says that it acts. docs/FORMAT.md has the layout.
"""

from struct import Struct

from raftpi.frozen import frozen_dataclass

# No msgpack data begins with this byte. So no client can send a command with an attribution.
MARK = 0xC1
# Longer names are cut.
NAME_BYTES = 64

# Seconds since 1970, or 0 if they are unknown; whether a time server has set the clock.
_DATE = Struct(">I?")
_LAST_SECOND = 2**32 - 1
_DATE_OFFSET = 2
_ADMIN_OFFSET = _DATE_OFFSET + _DATE.size
_NAMES_OFFSET = _ADMIN_OFFSET + 1
SHORTEST_BYTES = _NAMES_OFFSET + 1


@frozen_dataclass(kw_only=True)
class Author:
    """Who has made a change. `str()` gives it as `raftpi history` prints it.

    `key`: the name of the client key, which the leader has checked. A program on the leader's own
    board counts as that board. It is empty in a cluster without keys.
    `is_admin`: whether that key is an admin key. In a cluster without keys, everybody is an admin.
    `acts_for`: for whom the holder of the key says that it acts, such as "user anna" or
    "token carla". Nobody has checked this.
    """

    key: str = ""
    is_admin: bool = False
    acts_for: str = ""

    def __str__(self) -> str:
        if not (self.key and self.acts_for):
            return self.key or self.acts_for or "unknown"
        if self.is_admin:
            return f"{self.acts_for} via {self.key}"
        return f"{self.key} for {self.acts_for}"


def pack_date(time_s: float, is_synchronised: bool) -> bytes:
    """Encode seconds since 1970. A time that does not fit is stored as unknown."""
    if not 0 <= time_s <= _LAST_SECOND:
        return UNKNOWN_DATE
    return _DATE.pack(int(time_s), is_synchronised)


def pack_key(name: str, is_admin: bool) -> bytes:
    """Encode the part of an attribution that follows from the connection."""
    return bytes([is_admin]) + name.encode()[:NAME_BYTES] + b"\0"


def pack_attribution(date: bytes, key: bytes, acts_for: bytes) -> bytes:
    """Join the results of `pack_date` and `pack_key` with what the client has declared."""
    content = date + key + acts_for[:NAME_BYTES]
    return bytes([MARK, _DATE_OFFSET + len(content)]) + content


UNKNOWN_DATE = _DATE.pack(0, False)
NO_KEY = pack_key("", is_admin=True)
UNKNOWN = pack_attribution(UNKNOWN_DATE, pack_key("", is_admin=False), b"")


def attribution_length(data: bytes, offset: int = 0) -> int:
    """Return the length in bytes of the attribution at this offset, or 0 if there is none."""
    if len(data) - offset < SHORTEST_BYTES or data[offset] != MARK:
        return 0
    length = data[offset + 1]
    return length if SHORTEST_BYTES <= length <= len(data) - offset else 0


def without_attribution(logged: bytes) -> bytes:
    """Return the command in the bytes of a log entry."""
    return logged[attribution_length(logged) :]


def unpack_attribution(data: bytes) -> tuple[int | None, bool, Author]:
    """Return the seconds since 1970 or None, whether the clock was synchronised, and the author.

    Raise ValueError if these bytes are not exactly one attribution.
    """
    if not data or attribution_length(data) != len(data):
        raise ValueError("invalid attribution")
    time_s, is_synchronised = _DATE.unpack_from(data, _DATE_OFFSET)
    key, _, acts_for = data[_NAMES_OFFSET:].decode(errors="replace").partition("\0")
    author = Author(key=key, is_admin=bool(data[_ADMIN_OFFSET]), acts_for=acts_for)
    return time_s or None, is_synchronised, author
