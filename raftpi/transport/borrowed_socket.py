"""Access to the options of a connection whose descriptor belongs to libzmq or asyncio."""

import _socket


class BorrowedSocket(_socket.socket):
    """A socket that leaves its descriptor open. Raises OSError if that is no socket.

    A `socket.socket` closes it if KeyboardInterrupt comes before `detach`, and libzmq then aborts
    the process. `socket.fromfd` leaks its duplicate if a file has taken the number meanwhile.
    The base class comes from `_socket`, because gevent replaces those in `socket`.
    """

    def __init__(self, descriptor: int) -> None:
        super().__init__(_socket.AF_INET, _socket.SOCK_STREAM, 0, descriptor)

    # This is no Python function, in which a KeyboardInterrupt would be lost.
    __del__ = _socket.socket.detach
