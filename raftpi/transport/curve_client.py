"""CURVE encryption of a socket that connects. `curve.py` has the larger part of the server."""

import zmq

from raftpi.transport.keys import KeyPair
from raftpi.transport.sockets import Socket


def encrypt_client(socket: Socket, own: KeyPair, server_key: str) -> None:
    """Encrypt a connecting socket with the pair `own`. Call it before `connect`.

    The connection only opens if the server has the secret key that belongs to `server_key`.
    """
    socket.setsockopt_string(zmq.CURVE_SERVERKEY, server_key)
    socket.setsockopt_string(zmq.CURVE_PUBLICKEY, own.public)
    socket.setsockopt_string(zmq.CURVE_SECRETKEY, own.secret)
