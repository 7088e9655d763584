"""Print the TCP ports of other boards to which this board cannot connect, as JSON by host.

    closed_ports.py '[{"host": …, "address": …, "ssh_port": 22, "ports": […], "listens": true}]'

A port counts only if SSH answers at the same address. Otherwise the cause is no firewall, but
perhaps a name or an address that needs more time.
"""

import json
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

TIMEOUT_S, PAUSE_S, ATTEMPT_COUNT = 4, 1, 3


def is_closed(address, port, listens=True):
    """Return whether all attempts fail. A refusal is an answer, unless a daemon `listens` there."""
    for _ in range(ATTEMPT_COUNT):
        try:
            socket.create_connection((address, port), TIMEOUT_S).close()
        except OSError as error:
            if listens or not isinstance(error, ConnectionRefusedError):
                time.sleep(PAUSE_S)
                continue
        return False
    return True


def closed_ports(board):
    """Return those of one board."""
    if is_closed(board["address"], board["ssh_port"]):
        return []
    with ThreadPoolExecutor() as pool:
        found = pool.map(lambda p: is_closed(board["address"], p, board["listens"]), board["ports"])
    return [port for port, has_failed in zip(board["ports"], found, strict=True) if has_failed]


if __name__ == "__main__":
    boards = json.loads(sys.argv[1])
    with ThreadPoolExecutor() as threads:
        results = threads.map(lambda board: (board["host"], closed_ports(board)), boards)
    print(json.dumps(dict(results)))
