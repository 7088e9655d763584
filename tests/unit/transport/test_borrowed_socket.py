"""Functions that use a descriptor of libzmq neither close it nor keep a duplicate."""

import gc
import os
import socket
import sys
from itertools import count

import pytest

from raftpi.transport.peer_sockets import limit_bytes_under_way
from raftpi.transport.sockets import repeat_soon
from raftpi.transport.tcp_info import tcp_info

pytestmark = pytest.mark.parametrize("use", [tcp_info, repeat_soon, limit_bytes_under_way])


def is_interrupted(use, descriptor, position):
    """Raise KeyboardInterrupt at this call or return in `use`. Return False if it has fewer."""
    positions = count()

    def interrupt(*_):
        if next(positions) == position:
            raise KeyboardInterrupt

    gc.disable()  # the finalizer of some other object must not get the exception
    try:
        sys.setprofile(interrupt)
        use(descriptor)
        sys.setprofile(None)
    except KeyboardInterrupt:
        return True
    finally:
        gc.enable()
    return False


def test_ctrl_c_anywhere_leaves_the_connection_to_its_owner(use):
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection(listener.getsockname()) as connection,
    ):
        position = 0
        while is_interrupted(use, connection.fileno(), position):
            position += 1
        assert position > 2
        assert connection.getpeername() == listener.getsockname()


def test_a_file_that_has_taken_the_number_is_not_kept_open(use):
    reading, writing = os.pipe()
    with os.fdopen(writing, "wb", buffering=0) as pipe:
        use(reading)
        os.close(reading)
        with pytest.raises(BrokenPipeError):
            pipe.write(b"x")
