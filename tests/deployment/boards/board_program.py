"""An owner's program, which keeps one client, one watch and one lock for as long as it runs.

It runs on a board, with the library that is installed there. It catches only the documented errors,
and tells in a file what it has seen.
"""

import json
import threading
import time
import uuid
from pathlib import Path

from raftpi.client import Client
from raftpi.errors import LockLost, Timeout, Unavailable

STATE = Path("/run/program/state.json")
NAME = "program"
TTL_S = 20
PAUSE_S = 0.25

state = {
    "run": uuid.uuid4().hex,
    "written": 0,
    "watched": 0,
    "checked": 0,
    "token": 0,
    "failed_calls": 0,
    "lost_locks": 0,
    "resets": 0,
}


def pause():
    time.sleep(PAUSE_S)  # noqa: TID251  # the pace of a program


def write(client):
    while True:
        try:
            client.put(NAME, str(state["written"] + 1))
            state["written"] += 1
        except (Timeout, Unavailable) as error:
            print(repr(error), flush=True)
            state["failed_calls"] += 1
        pause()


def follow(watch):
    for event in watch:
        if event.is_reset:
            state["resets"] += 1
        for change in event.changes:
            number = int(change.text)
            # A write is repeated after a timeout. A restore may bring back any number.
            assert state["resets"] or number - state["watched"] in (0, 1), (number, state)
            state["watched"] = number


def hold(client):
    while True:
        try:
            with client.lock(NAME, ttl_s=TTL_S) as lock:
                state["token"] = lock.token
                while True:
                    lock.check()
                    state["checked"] += 1
                    pause()
        except LockLost as error:
            print(repr(error), flush=True)
            state["lost_locks"] += 1
        except (Timeout, Unavailable):
            pause()


def begin_watch(client):
    while True:
        try:
            return client.watch(NAME)
        except (Timeout, Unavailable):  # the other boards still boot
            pause()


def main():
    with Client() as client:
        watch = begin_watch(client)
        for work, argument in ((follow, watch), (write, client), (hold, client)):
            threading.Thread(target=work, args=(argument,), daemon=True).start()
        while True:
            STATE.with_suffix(".new").write_text(json.dumps(state))
            STATE.with_suffix(".new").replace(STATE)
            pause()


if __name__ == "__main__":
    main()
