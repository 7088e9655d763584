"""Watches of a stored cluster never give an old state as the current one."""

import os
import tempfile
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from raftpi.client import Client, WatchEvent
from tests.integration.compatibility.stored import check_keys, own, run_check, start
from tests.integration.compatibility.user import (
    PATIENCE_S,
    command,
    next_event,
    opened,
    same,
    soon,
    status_of,
)

LISTEN = "127.0.0.1:8001"
GATEWAY = f"http://{LISTEN}"
HOME = {"home/set-point": "21.5", "home/valve": "closed"}


def printed_by(*words: str) -> Callable[[], list[str]]:
    """Start a command, and return a function that gives the lines that it has printed so far."""
    with tempfile.NamedTemporaryFile(dir=".", delete=False) as file:
        start(*words, stdout=file)
    return lambda: Path(file.name).read_text().splitlines()


def next_reset(stream: Any) -> tuple[bool, dict[str, str]]:
    """Return whether the next server-sent event `reset` is stale, and its keys."""
    data = next_event(stream, "reset")
    return data.get("stale", False), {one["key"]: one["value"] for one in data["changes"]}


def told(event: WatchEvent) -> tuple[bool, bool, dict[str, str | None]]:
    return event.is_reset, event.is_stale, {one.key_text: one.text for one in event.changes}


def check_after_a_power_cut(client: Client) -> None:
    """The snapshot of the lone node has the open valve."""
    command("cluster", "start", "1")
    start("web", *own(1), "--listen", LISTEN)
    with client.watch("home/", after=0, stale=True) as watch:
        same(told(watch.wait(5)), (False, True, {}))
        same([one.has_caught_up for one in client.status()], [False])
        soon(lambda: status_of("GET", "/v1/kv/home/valve?after=0&wait=1s", at=GATEWAY), 503)
        command("cluster", "start")
        same(told(watch.wait(PATIENCE_S)), (True, False, HOME))
    soon(lambda: [one.has_caught_up for one in client.status()], [True] * 3)


def check_stored_state(client: Client) -> None:
    check_keys(client)
    soon(lambda: [one.name for one in client.members()], ["pi1", "pi2", "pi3"])
    soon(lambda: [one.name for one in client.survey()], ["pi1", "pi2", "pi3"])
    command("one-board", "stop", "heater")
    command("one-board", "stop", "haeter", code=1)


def check_without_a_majority(client: Client) -> None:
    running = client.watch("home/")
    command("cluster", "kill", "2")
    command("cluster", "kill", "3")
    same(told(running.wait(PATIENCE_S)), (False, True, {}))

    lines = printed_by("watch", "home/", "--after", "0", "--stale")
    runs = printed_by(
        "watch", "--exact", "home/valve", "--after", "0", "--exec", 'echo "$RAFTPI_CHANGE"'
    )
    leaders = []
    observed = client.election("controller").observe()
    threading.Thread(target=lambda: leaders.append(next(observed)), daemon=True).start()
    stream = opened("GET", "/v1/watch?prefix=home/&after=0&stale=true", at=GATEWAY)
    new = client.watch("home/", after=0, stale=True)
    same(told(new.wait(5)), (True, True, HOME))
    same(next_reset(stream), (True, HOME))
    soon(lambda: [line.split("\t")[1:] for line in lines()[:1]], [["reset", "stale"]])
    same(status_of("GET", "/v1/kv/home/valve?after=0&wait=1s", at=GATEWAY), 503)
    same(status_of("GET", "/v1/locks/controller?after=0&wait=1s", at=GATEWAY), 503)
    same((runs(), leaders), ([], []))

    command("cluster", "start")
    same(next_reset(stream), (False, HOME))
    soon(runs, ["put"])
    soon(lambda: leaders, [None])
    client.put("home/valve", "half")
    client.delete("home/set-point")
    same(told(new.wait(PATIENCE_S)), (True, False, {"home/valve": "half"}))

    # The missed changes come before the event that ends the stale time. A reset may replace both.
    known = dict(HOME)
    for event in running:
        known = {} if event.is_reset else known
        known |= told(event)[2]
        if not event.is_stale and (event.is_reset or not event.changes):
            break
    same({key: text for key, text in known.items() if text}, {"home/valve": "half"})


def watches() -> None:
    os.environ["RAFTPI_DIR"] = str(Path("cluster").absolute())
    with Client(timeout_s=PATIENCE_S) as client:
        check_after_a_power_cut(client)
        check_stored_state(client)
        check_without_a_majority(client)


@pytest.mark.soak
def test_watches_of_the_stored_cluster_say_when_they_are_stale(tmp_path: Path) -> None:
    run_check(watches, "a304584a/watches", tmp_path)
