"""Run a module as on a slower core: `python -m bench.slow_core FACTOR MODULE [ARGUMENT ...]`.

Before raftpi's main thread sends or waits, it sleeps for the additional time that such a core would
have needed. The quota of a cgroup would not do: it lets a short call run at full speed.
"""

import runpy
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

import zmq

from raftpi.transport import sockets

# This keeps the start short, in which the imports take much time.
LONGEST_SLEEP_S = 0.1


def slow_down(factor: float) -> None:
    counted_s, plain_send = time.process_time(), sockets.plain_send

    def delayed(function: Callable[..., Any]) -> Callable[..., Any]:
        def call(*arguments: Any, **named: Any) -> Any:
            nonlocal counted_s
            if threading.current_thread() is threading.main_thread():
                time.sleep(min(LONGEST_SLEEP_S, (time.process_time() - counted_s) * (factor - 1)))
                counted_s = time.process_time()
            return function(*arguments, **named)

        return call

    sockets.plain_send = lambda socket: delayed(plain_send(socket))
    sockets.Poller.wait = delayed(sockets.Poller.wait)
    zmq.Socket.send = delayed(zmq.Socket.send)


if __name__ == "__main__":
    slow_down(float(sys.argv.pop(1)))
    runpy.run_module(sys.argv.pop(1), run_name="__main__")
