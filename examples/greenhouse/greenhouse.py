"""Keep a greenhouse warm with several boards: each one measures, and one of them heats.

Start heater.py beside the heater, and this program on every board. Then set the temperature:

    python greenhouse.py 192.168.1.20:9000
    raftpi put greenhouse/target 21.5

If the board that heats fails, another one continues. If a sensor is silent, the others report it.
"""

import argparse
import asyncio
import random
import socket
from statistics import mean

from raftpi.client import AsyncClient
from raftpi.errors import LeaseLost, Timeout, Unavailable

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
        changes = {change.key.decode(errors="replace"): change.value for change in event.changes}
        found = {
            key: value.decode(errors="replace")
            for key, value in changes.items()
            if value is not None
        }
        # After a reset, `found` has all keys that exist.
        gone = values.keys() - found.keys() if event.is_reset else changes.keys() - found.keys()
        for key in gone:
            values.pop(key, None)
            if key.startswith(SENSORS):
                report_silence(key.removeprefix(SENSORS))
        values.update(found)


def is_cold(values: dict[str, str]) -> bool:
    """Return whether to heat. Without a target or a sensor, do not."""
    try:
        measured = [float(value) for key, value in values.items() if key.startswith(SENSORS)]
        return mean(measured) < float(values[TARGET])
    except (KeyError, ValueError):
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
    parser.add_argument("heater", help="address of heater.py, HOST:PORT")
    parser.add_argument("--board", default=socket.gethostname(), help="name of this board")
    parser.add_argument("--ttl", type=float, default=10, help="seconds until others take over")
    options = parser.parse_args()
    host, _, port = options.heater.rpartition(":")
    values: dict[str, str] = {}
    async with AsyncClient() as client, asyncio.TaskGroup() as tasks:
        tasks.create_task(measure(client, options.board, options.ttl))
        tasks.create_task(follow(client, values))
        tasks.create_task(heat(client, options.board, options.ttl, (host, int(port)), values))


if __name__ == "__main__":
    asyncio.run(main())
