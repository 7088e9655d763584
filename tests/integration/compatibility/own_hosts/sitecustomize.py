"""On PYTHONPATH, this makes the file in TEST_HOSTS a process's /etc/hosts and only name server."""

import os
import socket
from pathlib import Path

HOSTS = Path(os.environ["TEST_HOSTS"])
_read_text, _getaddrinfo = Path.read_text, socket.getaddrinfo


def read_text(path, *arguments, **options):
    return _read_text(HOSTS if path == Path("/etc/hosts") else path, *arguments, **options)


def getaddrinfo(host, port, family=0, type=0, proto=0, flags=0):
    addresses = dict(line.split()[::-1] for line in HOSTS.read_text().splitlines())
    address = addresses.get(host, host)
    return _getaddrinfo(address, port, family, type, proto, flags | socket.AI_NUMERICHOST)


Path.read_text, socket.getaddrinfo = read_text, getaddrinfo
