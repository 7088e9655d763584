"""The ways in which a program on a board can read a key or a lock, and how to ask many at once.

A way is a function that yields its answers. The key `KEY` and the holder of the lock `LOCK` have
the value `OLD` at first, and `NEW` after the writes that each answer must have.
"""

import asyncio
import json
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPResponse
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from raftpi.client import AsyncClient, Client, WatchEvent
from raftpi.coordination import KeyChange
from raftpi.errors import Timeout, Unavailable
from tests.integration.firmware.http_rig import CLIENT as MICROPYTHON_CLIENT

KEY, LOCK = "valve", "heater"
OLD, NEW, MISSING = "old", "new", "missing"
# The time to live with which each value is written.
TTL_S = {OLD: 3600, NEW: 7200}
# A revision that the history has lost.
FORGOTTEN = 1
# Calls give up after this time, so that a test without a majority soon has their errors.
CALL_TIMEOUT_S = 2
# Only ends what would hang.
LIMIT_S = 120
RETRY_S = 0.1
# The exit codes of the command for Timeout and Unavailable.
NO_MAJORITY_CODES = (3, 4)


class Answer(NamedTuple):
    """What a way has said. `is_stale`: it came with the mark that it may be old."""

    value: str
    is_stale: bool = False

    def __repr__(self) -> str:
        return f"{self.value} (stale)" if self.is_stale else self.value


RIGHT = Answer(NEW)
LAST_KNOWN = Answer(OLD, is_stale=True)
ERROR = Answer("error")
NO_STATE = "no state"
ONLY_THE_MARK = Answer(NO_STATE, is_stale=True)


@dataclass(frozen=True)
class Board:
    """What the programs on a board are given: its own node and its own gateway."""

    endpoint: str
    url: str
    micropython: Path


class Program:
    """A program on a board. `close` ends its client and its processes."""

    def __init__(self, board: Board) -> None:
        self.board = board
        self.client = Client([board.endpoint], timeout_s=CALL_TIMEOUT_S)
        self.is_over = threading.Event()
        self._processes: list[subprocess.Popen[str]] = []

    def close(self) -> None:
        self.is_over.set()
        self.client.close()
        for process in self._processes:
            process.kill()

    @contextmanager
    def process(self, *words: object) -> Iterator[subprocess.Popen[str]]:
        with subprocess.Popen(
            [str(word) for word in words],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            env=os.environ | {"MICROPYPATH": str(MICROPYTHON_CLIENT.parent)},
            text=True,
        ) as process:
            self._processes.append(process)
            try:
                yield process
            finally:
                process.terminate()

    def command_lines(self, *words: str) -> Iterator[str]:
        """Yield what `raftpi WORDS` prints. Raises Unavailable if it finds no majority."""
        options = ("--endpoints", self.board.endpoint, "--timeout", CALL_TIMEOUT_S)
        with self.process(sys.executable, "-m", "raftpi", *words, *options) as process:
            for line in process.stdout or ():
                yield line.strip()
            code = process.wait()
        if code in NO_MAJORITY_CODES:
            raise Unavailable(f"exit code {code}")
        assert code == 0, f"exit code {code}"

    @contextmanager
    def get(self, path: str, headers: Mapping[str, str] = {}) -> Iterator[HTTPResponse]:
        """Ask the gateway. Raises Unavailable if it answers that it has no majority."""
        with closing(HTTPConnection(urlsplit(self.board.url).netloc, timeout=LIMIT_S)) as gateway:
            gateway.request("GET", path, headers=headers)
            with gateway.getresponse() as response:
                if response.status in (503, 504):
                    raise Unavailable(f"HTTP {response.status}")
                yield response


Way = Callable[[Program], Iterable[Answer]]


# --- the Python clients -------------------------------------------------------------------------


def _answer(found: Any) -> Answer:
    """Return the answer for an entry, a change, a lock or a leader, or for None."""
    return Answer(MISSING if found is None else found.text or MISSING)


def _first(found: Iterable[object]) -> Answer:
    return _answer(next(iter(found), None))


def _of_ttl(ttl_s: float | None) -> Answer:
    values = {time_s: value for value, time_s in TTL_S.items()}
    return Answer(values.get(round(ttl_s or 0), MISSING))


def _of_events(events: Iterable[WatchEvent | None]) -> Iterator[Answer]:
    """Yield what a program believes after each event. So the end of a stale time counts too."""
    value = NO_STATE
    for event in events:
        if event is None:
            yield Answer("no event")
            continue
        if event.is_reset or event.changes or event.locks:
            value = _first(event.changes or event.locks).value
        yield Answer(value, event.is_stale)


def call(read: Callable[[Client], Answer]) -> Way:
    return lambda program: [read(program.client)]


def read_node(client: Client) -> Answer:
    changes: list[KeyChange] = []
    client.read_node(1, changes.append, KEY)
    return _first(reversed(changes))


def watch(after: int, *, locks: bool = False, **options: bool) -> Way:
    def answers(program: Program) -> Iterator[Answer]:
        client = program.client
        begin, prefix = (client.watch_locks, LOCK) if locks else (client.watch, KEY)
        with begin(prefix, after=after, **options) as events:
            yield from _of_events(events)

    return answers


def first_wait(program: Program) -> Iterator[Answer]:
    """The example of the manual, which takes for granted that there is an event."""
    with Client([program.board.endpoint]) as client, client.watch(KEY, after=0) as events:
        yield from _of_events([events.wait(5)])


def observe(program: Program) -> Iterator[Answer]:
    return map(_answer, program.client.election(LOCK).observe())


def observe_with_unknown(program: Program) -> Iterator[Answer]:
    for leader in program.client.election(LOCK).observe(unknown=ONLY_THE_MARK):
        yield ONLY_THE_MARK if leader is ONLY_THE_MARK else _answer(leader)


def async_get(program: Program) -> Iterator[Answer]:
    async def get() -> Answer:
        async with AsyncClient([program.board.endpoint], timeout_s=CALL_TIMEOUT_S) as client:
            return _answer(await client.get(KEY))

    yield asyncio.run(get())


def async_watch(program: Program) -> Iterator[Answer]:
    """Wait in short steps, as a program does that has other work."""
    with asyncio.Runner() as runner:
        client = AsyncClient([program.board.endpoint], timeout_s=CALL_TIMEOUT_S)
        watched = client.watch(KEY, after=0)

        def events() -> Iterator[WatchEvent]:
            while not program.is_over.is_set():
                if event := runner.run(watched.wait(0.5)):
                    yield event

        try:
            yield from _of_events(events())
        finally:
            runner.run(client.close())


def async_observe(program: Program) -> Iterator[Answer]:
    async def first() -> Answer:
        async with AsyncClient([program.board.endpoint], timeout_s=CALL_TIMEOUT_S) as client:
            leaders = client.election(LOCK).observe()
            return _answer(await asyncio.wait_for(anext(leaders), LIMIT_S))

    yield asyncio.run(first())


# --- the command --------------------------------------------------------------------------------


def _value_in(documents: list[dict[str, Any]]) -> str:
    return str(documents[0].get("value") or MISSING) if documents else MISSING


def command(*words: str) -> Way:
    """Return the way of a command that prints only values."""
    return lambda program: map(Answer, program.command_lines(*words))


def command_exec(after: int) -> Way:
    echo = f'[ "$RAFTPI_CHANGE" = reset ] || echo "${{RAFTPI_CHANGED_VALUE-{MISSING}}}"'
    return command("watch", KEY, "--after", str(after), "--exec", echo)


def command_locks(program: Program) -> Iterator[Answer]:
    text = "".join(program.command_lines("locks", LOCK, "--json"))
    yield Answer(_value_in(json.loads(text)["locks"]))


def command_watch(*options: str) -> Way:
    def answers(program: Program) -> Iterator[Answer]:
        value = NO_STATE
        lines = program.command_lines("watch", KEY, "--after", "0", "--json", *options)
        for event in map(json.loads, lines):
            if event["reset"] or event["changes"]:
                value = _value_in(event["changes"])
            yield Answer(value, event["stale"])

    return answers


# --- the gateway --------------------------------------------------------------------------------


def http(path: str, read: Callable[[str], Answer] = Answer) -> Way:
    def answers(program: Program) -> Iterator[Answer]:
        with program.get(path) as response:
            text = response.read().decode()
        yield read(text) if response.status == 200 else Answer(f"HTTP {response.status}")

    return answers


def value_field(text: str) -> Answer:
    return Answer(_value_in([json.loads(text)]))


def first_item(text: str) -> Answer:
    return Answer(_value_in(json.loads(text)["items"]))


def event_stream(query: str = "", headers: Mapping[str, str] = {}) -> Way:
    def answers(program: Program) -> Iterator[Answer]:
        name, value, is_stale = "", NO_STATE, False
        with program.get(f"/v1/watch?prefix={KEY}{query}", headers) as response:
            assert response.status == 200, f"HTTP {response.status}"
            for line in response:
                field, _, text = line.decode().strip().partition(": ")
                if field == "event":
                    name = text
                if field != "data" or name == "position":
                    continue
                if name == "stale":
                    is_stale = json.loads(text)["stale"]
                else:
                    value = _value_in(json.loads(text)["changes"])
                yield Answer(value, is_stale)

    return answers


MICROPYTHON_PROGRAM = """
import raftpi_http
client = raftpi_http.Client({url!r}, token="none", timeout_s=1)
try:
    entry = client.{call}
    print(entry and entry.text or {missing!r})
except raftpi_http.Unavailable:
    print({error!r})
"""


def micropython(call: str) -> Way:
    def answers(program: Program) -> Iterator[Answer]:
        board = program.board
        code = MICROPYTHON_PROGRAM.format(
            url=board.url, call=call, missing=MISSING, error=ERROR.value
        )
        with program.process(board.micropython, "-c", code) as process:
            output, _ = process.communicate()
        yield Answer(output.strip())

    return answers


# --- the table ----------------------------------------------------------------------------------


class Row(NamedTuple):
    """A way, and what it says first on a board that was current and has lost the majority.

    With None it says nothing until there is a majority.
    """

    way: Way
    without_majority: Answer | None = ERROR


KEY_WAYS = {
    "get": Row(call(lambda client: _answer(client.get(KEY)))),
    "async get": Row(async_get),
    "list": Row(call(lambda client: _first(client.list(KEY)))),
    "scan": Row(call(lambda client: _first(client.scan(KEY)))),
    "read_node": Row(call(read_node)),
    "ttl": Row(call(lambda client: _of_ttl(getattr(client.ttl(KEY), "ttl_s", None)))),
    "watch(after=0)": Row(watch(0), ONLY_THE_MARK),
    "watch(after=0, stale=True)": Row(watch(0, stale=True), LAST_KNOWN),
    "watch(after=0).wait(5)": Row(first_wait, ONLY_THE_MARK),
    "async watch(after=0)": Row(async_watch, ONLY_THE_MARK),
    "watch older than the history": Row(watch(FORGOTTEN), ONLY_THE_MARK),
    "the same with stale=True": Row(watch(FORGOTTEN, stale=True), LAST_KNOWN),
    "raftpi get": Row(command("get", KEY)),
    "raftpi watch --after 0": Row(command_watch(), ONLY_THE_MARK),
    "raftpi watch --after 0 --stale": Row(command_watch("--stale"), LAST_KNOWN),
    "raftpi watch --after 0 --exec": Row(command_exec(0), None),
    "raftpi watch --exec, older than the history": Row(command_exec(FORGOTTEN), None),
    "GET /v1/kv/KEY": Row(http(f"/v1/kv/{KEY}")),
    "GET /v1/kv": Row(http(f"/v1/kv?prefix={KEY}", first_item)),
    "GET /v1/ttl/KEY": Row(http(f"/v1/ttl/{KEY}", lambda text: _of_ttl(json.loads(text)["ttl_s"]))),
    "GET /client/read/KEY": Row(http(f"/client/read/{KEY}", value_field)),
    "long poll after 0": Row(http(f"/v1/kv/{KEY}?after=0")),
    "long poll after 0 for 1 s": Row(http(f"/v1/kv/{KEY}?after=0&wait=1s")),
    "long poll older than the history": Row(http(f"/v1/kv/{KEY}?after={FORGOTTEN}&wait=60s")),
    "event stream after 0": Row(event_stream("&after=0"), ONLY_THE_MARK),
    "event stream with stale=true": Row(event_stream("&after=0&stale=true"), LAST_KNOWN),
    "event stream older than the history": Row(
        event_stream(headers={"Last-Event-ID": str(FORGOTTEN)}), ONLY_THE_MARK
    ),
    "MicroPython get": Row(micropython(f"get({KEY!r})")),
    "MicroPython watch_key": Row(micropython(f"watch_key({KEY!r}).wait()")),
}
LOCK_WAYS = {
    "locks": Row(call(lambda client: _first(client.locks(LOCK)))),
    "leader": Row(call(lambda client: _answer(client.election(LOCK).leader()))),
    "watch_locks(after=0)": Row(watch(0, locks=True), ONLY_THE_MARK),
    "watch_locks(after=0, stale=True)": Row(watch(0, locks=True, stale=True), LAST_KNOWN),
    "watch_locks older than the history": Row(watch(FORGOTTEN, locks=True), ONLY_THE_MARK),
    "observe": Row(observe, None),
    "observe(unknown=)": Row(observe_with_unknown, ONLY_THE_MARK),
    "async observe": Row(async_observe, None),
    "raftpi locks": Row(command_locks),
    "GET /v1/locks": Row(http("/v1/locks", first_item)),
    "GET /v1/locks/NAME": Row(http(f"/v1/locks/{LOCK}", value_field)),
    "long poll of a lock after 0": Row(http(f"/v1/locks/{LOCK}?after=0", value_field)),
}
WAYS = KEY_WAYS | LOCK_WAYS


class Questions(ExitStack):
    """Asks ways side by side, each again and again until it gives the right answer.

    `answers` has what each way has said so far, without repetitions.
    """

    def __init__(self, board: Board, rows: Mapping[str, Row]) -> None:
        super().__init__()
        self.answers: dict[str, list[Answer]] = {name: [] for name in rows}
        self._program = self.enter_context(closing(Program(board)))
        self._threads = {
            name: threading.Thread(target=self._ask, args=(name, row.way), daemon=True)
            for name, row in rows.items()
        }
        for thread in self._threads.values():
            thread.start()

    def unfinished(self) -> list[str]:
        """Return the ways that are still asked."""
        return [name for name, thread in self._threads.items() if thread.is_alive()]

    def _ask(self, name: str, way: Way) -> None:
        said = self.answers[name]

        def note(answer: Answer) -> None:
            if said[-1:] != [answer]:
                said.append(answer)

        while True:
            try:
                for answer in way(self._program):
                    note(answer)
                    if answer == RIGHT:
                        return
            except (Timeout, Unavailable):
                note(ERROR)
            except Exception as error:  # noqa: BLE001  # the test shows it in the row of this way
                note(Answer(repr(error)))
                return
            if self._program.is_over.wait(RETRY_S):
                return
