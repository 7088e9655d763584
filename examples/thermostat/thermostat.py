"""A service that keeps its set-point and a count in keys, so that it can go on on any board.

See docs/SERVICES.md#a-program-that-remembers.
"""

import math
import signal
import sys
import time

from raftpi.client import Client, Entry
from raftpi.errors import RaftpiError

SET_POINT = "home/set-point"
HEATED_SECONDS = "home/heated-seconds"
DEFAULT_CELSIUS = 18.0
STEP_S = 5


def read_temperature() -> float:
    """Replace this by your sensor."""
    return 19.0


def switch(is_on: bool) -> None:
    """Replace this by your hardware, such as `relay.value = is_on` with gpiozero."""


def read_set_point(client: Client) -> float:
    """Return the set-point. Raises RaftpiError and ValueError."""
    entry = client.get(SET_POINT)
    celsius = float(entry.text) if entry else DEFAULT_CELSIUS
    if not math.isfinite(celsius):
        raise ValueError(f"{SET_POINT} is {celsius}")
    return celsius


def add_step(count: Entry | None) -> str:
    """Return the count after one more step."""
    before_s = int(count.text) if count else 0
    return str(before_s + STEP_S)


def step(client: Client) -> None:
    """Heat for one step if it is too cold, and count it. Raises RaftpiError and ValueError."""
    celsius = read_set_point(client)
    is_cold = read_temperature() < celsius
    switch(is_cold)
    time.sleep(STEP_S)
    if is_cold:
        # Unlike `put`, an `update` that arrives late cannot overwrite the next board's count.
        count = client.update(HEATED_SECONDS, add_step)
        print(f"heated for {count.text} s, set-point {celsius:g}", flush=True)


def main() -> None:
    """Control the heater. It is off while the cluster does not answer, and at the end."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    with Client() as client:
        try:
            while True:
                try:
                    step(client)
                except (RaftpiError, ValueError) as error:
                    # The update is not repeated: after a timeout, it may have been counted.
                    switch(False)
                    print(f"off: {error}", flush=True)
                    time.sleep(STEP_S)
        finally:
            switch(False)


if __name__ == "__main__":
    main()
