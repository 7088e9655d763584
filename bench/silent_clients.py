"""The program of `bench.after_silence`: `python -m bench.silent_clients ENDPOINTS KEY COUNT`.

It has so many clients. For each line `NUMBER OPERATION` of its input, that client makes one call,
and the program prints the time in ms and the outcome. It uses only what the libraries of earlier
releases have too.
"""

import sys
import time
from contextlib import ExitStack

from bench.timed_calls import KEY, PUT, VALUE
from raftpi.client import Client
from raftpi.errors import RaftpiError

DONE = "done"


def call(client: Client, operation: str) -> str:
    """Return DONE, or the name of the error."""
    try:
        if operation == PUT:
            client.put(KEY, VALUE)
        else:
            client.get(KEY)
    except RaftpiError as error:
        return type(error).__name__
    return DONE


def main() -> None:
    endpoints, key, count = sys.argv[1:]
    with ExitStack() as stack:
        clients = [stack.enter_context(Client(endpoints, key=key)) for _ in range(int(count))]
        for line in sys.stdin:
            number, operation = line.split()
            began_s = time.perf_counter()
            outcome = call(clients[int(number)], operation)
            print(1000 * (time.perf_counter() - began_s), outcome, flush=True)


if __name__ == "__main__":
    main()
