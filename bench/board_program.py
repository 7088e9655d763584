"""The program of `bench.on_a_board`: `python -m bench.board_program LIBRARY ARGUMENT ...`.

It makes the call that each line of its input names, and prints when it began and ended. After the
call `watch`, it prints the same for each wait for an event.
"""

import sys
import time
from collections.abc import Callable
from typing import Any

from bench.program import TIMEOUT_S, VALUE_BYTES, Operations
from bench.slow_core import catch_up
from bench.values import is_value, new_value

# etcd's lease is not renewed, so it must last for the whole run.
LOCK_TTL_S = 3600


def client(config: str, key: str) -> Operations:
    from raftpi.client import Client
    from raftpi.client.find_cluster import from_config

    own = Client(from_config(config, has_key=True).endpoints, key=key, timeout_s=TIMEOUT_S)

    def lock() -> bool:
        with own.lock("lock", LOCK_TTL_S):
            return True

    return {
        "get": lambda: is_value(own.get("key").value, VALUE_BYTES),
        "update": lambda: own.update("key", lambda _: new_value(VALUE_BYTES)),
        "put": lambda: own.put("key", new_value(VALUE_BYTES)),
        "lock": lock,
        "event": lambda: own.put("watched", new_value(VALUE_BYTES)),
        "watch": lambda: iter(own.watch("watched")),
    }


def pyetcd(endpoint: str) -> Operations:
    import pyetcd

    own = pyetcd.client(*endpoint.split(":"), timeout=TIMEOUT_S)
    lease, parts = own.lease(LOCK_TTL_S), own.transactions

    def update() -> bool:
        _, meta = own.get("key")
        is_unchanged = parts.mod("key") == meta.mod_revision
        return own.transaction([is_unchanged], [parts.put("key", new_value(VALUE_BYTES))], [])[0]

    def lock() -> bool:
        # The library's own lock needs one more write, for a new lease.
        is_free, take = parts.create("lock") == 0, parts.put("lock", b"", lease=lease)
        return own.transaction([is_free], [take], [])[0] and own.delete("lock")

    return {
        "get": lambda: is_value(own.get("key")[0], VALUE_BYTES),
        "update": update,
        "put": lambda: own.put("key", new_value(VALUE_BYTES)),
        "lock": lock,
        "event": lambda: own.put("watched", new_value(VALUE_BYTES)),
        "watch": lambda: own.watch("watched")[0],
    }


def timed(call: Callable[..., Any], *arguments: object) -> Any:
    catch_up()
    began_s = time.monotonic()
    result = call(*arguments)
    assert result
    catch_up()
    print(began_s, time.monotonic(), flush=True)
    return result


def main(library: str, *where: str) -> None:
    operations = {"client": client, "pyetcd": pyetcd}[library](*where)
    for name in map(str.strip, sys.stdin):
        result = timed(operations[name])
        while name == "watch":
            timed(next, result)


if __name__ == "__main__":
    main(*sys.argv[1:])
