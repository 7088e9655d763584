"""A state that is given as current has every write that was confirmed before it was asked for.

Each test confirms writes that pi1 does not know yet, and then asks every way of reading there.
"""

import sys
import threading
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

import pytest

from raftpi.client import Client, Lock
from raftpi.errors import Unavailable
from raftpi.kv.watch_buffer import BUFFER_BYTES
from raftpi.local_cluster.cluster import (
    STOP_LIMIT_S,
    LocalCluster,
    spawn_gateways,
    stop_gateways,
    wait_for_gateways,
)
from raftpi.local_cluster.files import DATA_NAME
from tests.integration.cluster.waiting import status_of, wait_until_whole
from tests.integration.cluster.ways_of_reading import (
    ERROR,
    KEY,
    KEY_WAYS,
    LAST_KNOWN,
    LIMIT_S,
    LOCK,
    LOCK_WAYS,
    MISSING,
    NEW,
    OLD,
    ONLY_THE_MARK,
    RIGHT,
    TTL_S,
    WAYS,
    Answer,
    Board,
    Program,
    Questions,
    Row,
    Way,
)
from tests.support.programs import need
from tests.support.waiting import WaitTimeout, wait_until

pytestmark = pytest.mark.slow

OTHERS = (2, 3)
# A follower learns of a commit later than the writer, by the delay of the leader's messages. A node
# that comes back is behind for as long as its own messages are delayed.
SHORT_DELAY_MS, DELAY_MS, LONG_DELAY_MS = 10, 200, 600
FAULT_MS = 600_000
# A value between the old and the new one, which no way may give as current either.
BETWEEN = "between"
# What a way may say although the node has never been current. A busy machine can cause these also
# beside a majority, and after the node has become current.
NOTHING_OLD = {RIGHT, ERROR, ONLY_THE_MARK, Answer(NEW, is_stale=True)}
OLD_ONLY_MARKED = NOTHING_OLD | {Answer(one, is_stale=True) for one in (OLD, BETWEEN, MISSING)}
# The gateway shares reads among these requests.
SHARED_KEY_WAYS = {name: WAYS[name] for name in ("long poll after 0", "event stream after 0")}
SHARED_LOCK_WAYS = {name: WAYS[name] for name in ("GET /v1/locks/NAME",)}
SHARED_ROUND_COUNT = 10


class Writer:
    """Changes the key and the holder of the lock. A method returns when that is confirmed."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self._held: Lock | None = None

    def set_key(self, value: str) -> None:
        self.client.put(KEY, BETWEEN)
        self.client.put(KEY, value, ttl_s=TTL_S[value])

    def set_holder(self, value: str) -> None:
        if self._held is not None:
            self._held.release()
        self._held = self.client.lock(LOCK, ttl_s=600, value=value)
        self._held.acquire()


def write_until_snapshots(cluster: LocalCluster, client: Client) -> None:
    """Write until each node has a snapshot. The history has then lost its beginning too."""
    for node in cluster.nodes:
        while not any((cluster.home(node.id) / DATA_NAME).glob("snapshots/*.snap")):
            client.put("photo", bytes(500_000))


def inject(
    cluster: LocalCluster, node_id: int, delay_ms: int, *, cut_off_from: Collection[int] = ()
) -> None:
    """Delay the messages of a node, and drop those from and to some others."""
    with Client([cluster.node(node_id).client], timeout_s=LIMIT_S) as client:
        client.chaos(
            node_id,
            delay_ms=delay_ms,
            blocked_in=cut_off_from,
            blocked_out=cut_off_from,
            duration_ms=FAULT_MS,
        )


def add_settings(cluster: LocalCluster, text: str) -> None:
    for config in (Path(node.config) for node in cluster.nodes):
        config.write_text(config.read_text() + text)


def let_lead(cluster: LocalCluster, client: Client, node_id: int) -> None:
    while wait_until_whole(cluster) != node_id:
        client.transfer(node_id)


def start_others(cluster: LocalCluster) -> None:
    for node_id in OTHERS:
        cluster.spawn(node_id)
    for node_id in OTHERS:
        cluster.start_node(node_id, LIMIT_S)
        inject(cluster, node_id, SHORT_DELAY_MS)


def restart_alone(cluster: LocalCluster, writer: Writer) -> None:
    """Let pi1 miss the new values, cut the power of all, and start only pi1."""
    let_lead(cluster, writer.client, 2)
    cluster.kill(1)
    writer.set_key(NEW)
    writer.set_holder(NEW)
    for node_id in OTHERS:
        cluster.kill(node_id)
    cluster.start_node(1, LIMIT_S)


def wait_until_pi1_has_a_leader(cluster: LocalCluster) -> None:
    """It is still behind then, because the messages that bring its entries are delayed."""
    wait_until(lambda: getattr(status_of(cluster, 1), "leader", 0), "pi1 has a leader", LIMIT_S)


@pytest.fixture
def cluster(make_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    cluster = make_cluster(3, chaos=True, timing="wifi", web=True)
    add_settings(cluster, f"[storage]\nsnapshot_log_bytes = {BUFFER_BYTES * 5 // 4}\n")
    cluster.start(LIMIT_S)
    return cluster


@pytest.fixture
def writer(cluster: LocalCluster) -> Iterator[Writer]:
    """Return the writer, once the snapshot of each node has the old values."""
    with Client([cluster.node(one).client for one in OTHERS], timeout_s=LIMIT_S) as client:
        writer = Writer(client)
        writer.set_key(OLD)
        writer.set_holder(OLD)
        write_until_snapshots(cluster, client)
        yield writer


@contextmanager
def board_of_pi1(cluster: LocalCluster) -> Iterator[Board]:
    """Run the gateway of pi1."""
    remedy = "`make micropython-environment` gets it, or says what it needs for that."
    micropython = need(str(Path(sys.prefix, "bin", "micropython")), remedy)
    node = spawn_gateways(cluster.directory, [1])[0]
    try:
        assert wait_for_gateways(cluster.directory, [node], LIMIT_S) == ()
        assert node.http
        yield Board(node.client, node.http, micropython)
    finally:
        stop_gateways([node], STOP_LIMIT_S)


@contextmanager
def other_viewers(board: Board) -> Iterator[None]:
    """Keep reads under way at the gateway, so that a request finds one that began before it."""

    def view(way: Way) -> None:
        while not program.is_over.is_set():
            with suppress(Unavailable):
                next(iter(way(program)))

    with ExitStack() as threads, closing(Program(board)) as program:
        for row in (SHARED_KEY_WAYS | SHARED_LOCK_WAYS).values():
            thread = threading.Thread(target=view, args=(row.way,), daemon=True)
            thread.start()
            threads.callback(thread.join, LIMIT_S)
        yield


def wait_for_first_answers(questions: Questions) -> None:
    """Wait for the ways that answer without a majority. The others have had as much time."""
    with suppress(WaitTimeout):
        wait_until(lambda: not silent_ways(questions), timeout_s=LIMIT_S)
    assert not silent_ways(questions)


def silent_ways(questions: Questions) -> list[str]:
    answers = questions.answers
    return [name for name in answers if WAYS[name].without_majority and not answers[name]]


def wait_for_the_end(rounds: dict[str, Questions]) -> None:
    with suppress(WaitTimeout):  # `check` shows which ways have not ended
        wait_until(lambda: not any(one.unfinished() for one in rounds.values()), timeout_s=LIMIT_S)


def check(allowed: Collection[Answer], rounds: dict[str, Questions]) -> None:
    """Wait until each way has given the right answer, and check all that it has said before."""
    wait_for_the_end(rounds)
    wrong = [
        f"{when}: {name}: {said}"
        for when, questions in rounds.items()
        for name, said in questions.answers.items()
        if said[-1:] != [RIGHT] or not set(said) <= set(allowed)
    ]
    if wrong:
        pytest.fail("\n".join(["These ways gave wrong answers:", *wrong]), pytrace=False)


def test_in_a_healthy_cluster(cluster: LocalCluster, writer: Writer) -> None:
    rounds: dict[str, Questions] = {}

    def write_and_ask(when: str, lock_ways: Mapping[str, Row], key_ways: Mapping[str, Row]) -> None:
        writer.set_holder(NEW)
        rounds[f"{when}, lock"] = stack.enter_context(Questions(board, lock_ways))
        writer.set_key(NEW)
        rounds[f"{when}, key"] = stack.enter_context(Questions(board, key_ways))
        wait_for_the_end(rounds)

    with board_of_pi1(cluster) as board, ExitStack() as stack:
        let_lead(cluster, writer.client, 2)
        inject(cluster, 2, SHORT_DELAY_MS)
        with other_viewers(board):
            for number in range(SHARED_ROUND_COUNT):
                write_and_ask(f"beside viewers {number}", SHARED_LOCK_WAYS, SHARED_KEY_WAYS)
        inject(cluster, 2, DELAY_MS)
        write_and_ask("on a follower", LOCK_WAYS, KEY_WAYS)
        check(OLD_ONLY_MARKED, rounds)


@pytest.mark.soak
def test_on_a_board_that_starts_alone(cluster: LocalCluster, writer: Writer) -> None:
    restart_alone(cluster, writer)
    inject(cluster, 1, LONG_DELAY_MS)
    with board_of_pi1(cluster) as board, Questions(board, WAYS) as alone:
        wait_for_first_answers(alone)
        start_others(cluster)
        wait_until_pi1_has_a_leader(cluster)
        with Questions(board, WAYS) as behind:
            check(NOTHING_OLD, {"alone": alone, "while it catches up": behind})


@pytest.mark.soak
def test_on_a_board_that_comes_back(cluster: LocalCluster, writer: Writer) -> None:
    with board_of_pi1(cluster) as board:
        let_lead(cluster, writer.client, 1)
        inject(cluster, 1, 0, cut_off_from=OTHERS)
        writer.set_key(NEW)
        writer.set_holder(NEW)
        # The programs on a board that is cut off reach no other node either.
        for node_id in OTHERS:
            inject(cluster, node_id, SHORT_DELAY_MS)
            cluster.pause(node_id)
        with Questions(board, WAYS) as cut_off:
            try:
                wait_for_first_answers(cut_off)
            finally:
                for node_id in OTHERS:
                    cluster.resume(node_id)
            inject(cluster, 1, LONG_DELAY_MS)
            wait_until_pi1_has_a_leader(cluster)
            with Questions(board, WAYS) as behind:
                check(OLD_ONLY_MARKED, {"cut off": cut_off, "while it catches up": behind})
    with_last_known = {name for name, said in cut_off.answers.items() if LAST_KNOWN in said}
    assert with_last_known == {
        name for name, row in WAYS.items() if row.without_majority == LAST_KNOWN
    }
