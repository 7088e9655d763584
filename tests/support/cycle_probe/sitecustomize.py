"""Python imports this module in each process that has this directory in its PYTHONPATH.

The garbage collector then keeps what it finds. A thread answers each connection to the socket
`$CYCLE_PROBE_DIR/PID` with the kinds of these objects, as JSON.
"""

import gc
import json
import os
import signal
import socket
import threading
from collections import Counter
from types import FrameType, FunctionType

DIRECTORY = os.environ["CYCLE_PROBE_DIR"]


def kind_of(thing):
    if isinstance(thing, type):
        return f"class {thing.__qualname__}"
    if isinstance(thing, FunctionType):
        return f"function {thing.__qualname__}"
    if isinstance(thing, FrameType):
        return f"frame {thing.f_code.co_qualname}"
    return f"{type(thing).__module__}.{type(thing).__qualname__}".removeprefix("builtins.")


def answer(listener):
    while True:
        connection, _ = listener.accept()
        with connection:
            gc.collect()
            connection.sendall(json.dumps(Counter(map(kind_of, gc.garbage))).encode())


def listen():
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(f"{DIRECTORY}/{os.getpid()}")
    listener.listen()
    # The thread inherits the mask, and so takes no signal from the program.
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    threading.Thread(target=answer, args=(listener,), daemon=True).start()
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)


gc.set_debug(gc.DEBUG_SAVEALL)
listen()
os.register_at_fork(after_in_child=listen)
