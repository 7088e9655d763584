"""Keep a greenhouse warm with several boards: each one measures, and one of them heats.

Start heater.py beside the heater, and this program on every board. Then set the temperature:

    python greenhouse.py 192.168.1.20:9000
    raftpi put greenhouse/target 21.5

If the board that heats fails, another one continues. If a sensor is silent, the others report it.
"""

import argparse
import asyncio
import random
import signal
import socket
from contextlib import suppress
from statistics import mean

from raftpi.client import AsyncClient
from raftpi.errors import DecodeError, LeaseLost, Timeout, Unavailable

TARGET = "greenhouse/target"
SENSORS = "greenhouse/sensors/"


def read_temperature() -> float:
    """Replace this by your sensor."""
    return random.uniform(20, 23)


def report_silence(sensor: str) -> None:
    """Replace this by your alarm."""
    print(f"alarm: {sensor} is silent", flush=True)


async def measure(client: AsyncClient, board: str, ttl_s: float) -> None:
    """Store the temperature again and again. If this stops, the key is deleted after `ttl_s`."""
    while True:
        try:
            await client.put(SENSORS + board, f"{read_temperature():.1f}", ttl_s=ttl_s)
        except (Timeout, Unavailable) as error:
            print(f"temperature not stored: {error}", flush=True)
        await asyncio.sleep(ttl_s / 3)


async def follow(client: AsyncClient, values: dict[str, str]) -> None:
    """Keep `values` equal to the keys of the greenhouse, and report sensors that are silent."""
    async for event in client.watch("greenhouse/", after=0):
        sensors = {key for key in values if key.startswith(SENSORS)}
        if event.is_reset:  # then the event has all keys that exist
            values.clear()
        for change in event.changes:
            with suppress(DecodeError):  # what is not text counts as deleted
                values.pop(change.key_text, None)
                if change.text is not None:
                    values[change.key_text] = change.text
        for key in sensors - values.keys():
            report_silence(key.removeprefix(SENSORS))


def is_cold(values: dict[str, str]) -> bool:
    """Return whether to heat. Without a target or a sensor, do not."""
    with suppress(KeyError, ValueError):
        measured = [float(value) for key, value in values.items() if key.startswith(SENSORS)]
        return mean(measured) < float(values[TARGET])
    return False


async def heat(
    client: AsyncClient, board: str, ttl_s: float, heater: tuple[str, int], values: dict[str, str]
) -> None:
    """Wait until this board holds the lock, and switch the heater as long as it does."""
    commands = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    while True:
        try:
            async with client.lock("heater", ttl_s, value=board) as lock:
                while True:
                    state = "on" if is_cold(values) else "off"
                    lock.check()
                    commands.sendto(f"{state} {lock.token} {board}".encode(), heater)
                    await asyncio.sleep(0.5)
        except (LeaseLost, Timeout, Unavailable, OSError) as error:
            # An OSError means that this board does not reach the heater. Another one may.
            print(f"this board does not heat: {error}", flush=True)
            await asyncio.sleep(1)


async def main() -> None:
    """Do all three at the same time. If one of them fails, the program ends."""
    parser = argparse.ArgumentParser(description="Keep a greenhouse warm.")
    parser.add_argument("heater", nargs="?", help="HOST:PORT of heater.py; or only measure")
    parser.add_argument("--board", default=socket.gethostname(), help="name of this board")
    parser.add_argument("--ttl", type=float, default=10, help="seconds until others take over")
    options = parser.parse_args()
    # Then `systemctl stop` releases the lock, and the next board need not wait for the TTL.
    program = asyncio.current_task()
    assert program is not None
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, program.cancel)
    values: dict[str, str] = {}
    async with AsyncClient() as client, asyncio.TaskGroup() as tasks:
        tasks.create_task(measure(client, options.board, options.ttl))
        if options.heater:
            host, _, port = options.heater.rpartition(":")
            tasks.create_task(follow(client, values))
            tasks.create_task(heat(client, options.board, options.ttl, (host, int(port)), values))


if __name__ == "__main__":
    with suppress(asyncio.CancelledError, KeyboardInterrupt):
        asyncio.run(main())
