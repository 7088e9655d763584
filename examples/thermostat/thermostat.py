"""A service that keeps its set-point and a count in keys, so that it can go on on any board.

See examples/thermostat/README.md.
"""

import math
import signal
import sys
import time
from contextlib import suppress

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


def number_in(entry: Entry | None, default: float) -> float:
    """Return the value of a key, or the default if it is missing. Raises ValueError."""
    if entry is None:
        return default
    with suppress(ValueError):
        number = float(entry.text)
        if math.isfinite(number):
            return number
    raise ValueError(f"{entry.key!r} is no number: {entry.value[:40]!r}")


def add_step(count: Entry | None) -> str:
    """Return the count after one more step."""
    before_s = int(number_in(count, 0))
    return str(before_s + STEP_S)


def step(client: Client) -> None:
    """Heat for one step if it is too cold, and count it. Raises RaftpiError and ValueError."""
    celsius = number_in(client.get(SET_POINT), DEFAULT_CELSIUS)
    number_in(client.get(HEATED_SECONDS), 0)  # or a wrong count would switch the relay on and off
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
