"""A program that writes, reads, watches and holds a lock for ever, and prints what it sees as JSON.

Arguments: KIND KEY [ENDPOINT ...]. KIND is `threads`, `asyncio`, or `fork`, which uses the client,
waits for a line of input, and goes on in a child. It uses only what release 0.8.0 has.
"""

import asyncio
import json
import logging
import os
import sys
import threading
import time
from itertools import count

from raftpi.client import AsyncClient, Client
from raftpi.errors import RaftpiError

PREFIX, SITE, READING, LOCK, HOLDER = "home/", "home/site", "reading", "heater", "program"
TTL_S, TIMEOUT_S, PAUSE_S = 15, 2, 0.2


def say(kind, value):
    os.write(1, f"{json.dumps([kind, value])}\n".encode())


class Warnings(logging.Handler):
    def emit(self, record):
        say("warning", record.getMessage())


def say_keys(keys, event):
    if event.is_reset:
        keys.clear()
    for change in event.changes:
        keys[change.key_text] = change.text
    say("keys", {"keys": keys, "is_stale": event.is_stale})


def say_held(number, lock):
    """Raises LockLost. The time is one at which the program has still trusted the lock."""
    now_s = time.monotonic()
    lock.check()
    say("held", {"number": number, "token": lock.token, "at_s": now_s})


def run_threads(client):
    def call():
        for number in count():
            try:
                client.put(READING, str(number))
                entry = client.get(SITE)
                say("call", {"number": number, "site": entry and entry.text})
            except RaftpiError as error:
                say("call", {"number": number, "error": str(error)})
            time.sleep(PAUSE_S)  # noqa: TID251  # its pace, not a wait

    def watch():
        keys = {}
        for event in client.watch(PREFIX, after=0):
            say_keys(keys, event)

    threads = [threading.Thread(target=work, daemon=True) for work in (call, watch)]
    for number in count():
        try:
            with client.lock(LOCK, TTL_S, value=HOLDER) as lock:
                while threads:
                    threads.pop().start()
                while True:
                    say_held(number, lock)
                    lock.wait_lost(PAUSE_S)
        except RaftpiError as error:
            say("lock", {"kind": type(error).__name__, "text": str(error)})
        time.sleep(PAUSE_S)  # noqa: TID251  # its pace, not a wait


async def run_tasks(client):
    async def call():
        for number in count():
            try:
                await client.put(READING, str(number))
                entry = await client.get(SITE)
                say("call", {"number": number, "site": entry and entry.text})
            except RaftpiError as error:
                say("call", {"number": number, "error": str(error)})
            await asyncio.sleep(PAUSE_S)

    async def watch():
        keys = {}
        async for event in client.watch(PREFIX, after=0):
            say_keys(keys, event)

    works = [call, watch]
    async with client, asyncio.TaskGroup() as tasks:
        for number in count():
            try:
                async with client.lock(LOCK, TTL_S, value=HOLDER) as lock:
                    while works:
                        tasks.create_task(works.pop()())
                    while True:
                        say_held(number, lock)
                        await lock.wait_lost(PAUSE_S)
            except RaftpiError as error:
                say("lock", {"kind": type(error).__name__, "text": str(error)})
            await asyncio.sleep(PAUSE_S)


def main(kind, key, *endpoints):
    logging.getLogger("raftpi").addHandler(Warnings(logging.WARNING))
    if kind == "asyncio":
        asyncio.run(run_tasks(AsyncClient(endpoints or None, key=key, timeout_s=TIMEOUT_S)))
    client = Client(endpoints or None, key=key, timeout_s=TIMEOUT_S)
    if kind == "fork":
        say("parent", client.list(SITE, timeout_s=60)[0].text)
        sys.stdin.readline()
        if os.fork():
            os.wait()
            return
    run_threads(client)


if __name__ == "__main__":
    main(*sys.argv[1:])
