"""Slow cores, weak links and cards that stall stop nothing.

The durations of the steps are printed, but not checked: every wait is for a condition.
"""

import random
import time
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, replace

import pytest

from bench.wifi import Network
from raftpi.client import Client, Put
from raftpi.client.io import shared_context
from raftpi.command import Get, pack_query, unpack_listing
from raftpi.errors import Refused, Timeout, Unavailable
from raftpi.fsck.held_state import read_held_state
from raftpi.raft.state import Limits
from raftpi.storage.real_disk import RealDisk
from tests.integration.cluster.acknowledged import AcknowledgedWrites
from tests.integration.zero.board import STALL_TEXT
from tests.integration.zero.cluster import BOARDS, COMPUTER, LINKS, PI_4, ZEROS, ZeroCluster
from tests.integration.zero.programs import Programs
from tests.integration.zero.watchdog import unit_limit_s
from tests.support.soak import soak_size
from tests.support.waiting import wait_until

pytestmark = pytest.mark.root
FILE_BYTES = 100_000
KEYS_PER_TRANSACTION = 500
SCAN_S = 3.5


@dataclass
class Size:
    """`success_count`: how often each program must succeed without the cable, and after a step."""

    file_count: int
    transaction_count: int
    success_count: int
    wait_limit_s: int
    settings: str = ""


SHORT = Size(
    file_count=30,
    transaction_count=60,
    success_count=5,
    wait_limit_s=180,
    # With less data, the new card gets a snapshot only if the log is cut earlier too.
    settings="[storage]\nsegment_bytes = 2359296\nsnapshot_log_bytes = 1048576\n",
)
LONG = soak_size(
    replace(SHORT, file_count=60, transaction_count=120, success_count=10, wait_limit_s=600),
    # 30 MB of keys and values.
    full=Size(file_count=255, transaction_count=450, success_count=40, wait_limit_s=600),
)


class Scenario:
    """The steps of the test. `stored` has the data that it has loaded."""

    def __init__(self, cluster, size, stack):
        self.cluster, self.size, self.stack = cluster, size, stack
        self.admin = stack.enter_context(Client(timeout_s=size.wait_limit_s))
        self.stored = {}
        self.checks = [cluster.check]

    def statuses(self):
        return self.admin.status(timeout_s=5)

    def wait(self, condition, what):
        def holds():
            for check in self.checks:
                check()
            return condition()

        wait_until(holds, what, self.size.wait_limit_s, poll_s=0.25)

    def wait_until_well(self):
        """Wait until all boards are green or blue, and have applied and synced all earlier writes.

        A follower whose card stalls applies what the other two have committed, and does not write
        it if it is stopped meanwhile.
        """
        self.wait(lambda: self.cluster.is_well(self.statuses()), "all LEDs are green or blue")
        revision = self.admin.put("mark", "")
        self.wait(
            lambda: self.cluster.is_well(
                [s for s in self.statuses() if min(s.applied_index, s.durable_index) >= revision]
            ),
            "all boards have caught up",
        )

    def wait_for_programs(self):
        """Wait until each program has had some more successes."""
        counts = self.programs.success_counts
        wanted = {name: count + self.size.success_count for name, count in counts.items()}
        for name in wanted:
            self.wait(lambda name=name: counts[name] >= wanted[name], f"`{name}` goes on")
        self.writes.wait_for_more(self.size.success_count, self.size.wait_limit_s)

    def store(self, values):
        self.cluster.check()
        assert self.admin.transaction([Put(key, value) for key, value in values.items()])
        self.stored |= values

    def store_room(self, room):
        numbers = range(KEYS_PER_TRANSACTION)
        self.store({b"room/%03d/%03d" % (room, n): b"%08d" % (room * n) for n in numbers})

    def start(self):
        for board in BOARDS:
            self.cluster.switch_on(board)
        self.wait_until_well()
        self.store_room(0)
        self.running = self.stack.enter_context(ExitStack())
        # Small values, because the long form is near the data limit.
        writes = AcknowledgedWrites(None, client_count=1, seed=0, prefix=b"ack", value_bytes=[1])
        self.writes = self.running.enter_context(writes)
        self.programs = self.running.enter_context(
            Programs(b"room/000/", dict(self.stored), b"ack")
        )
        self.checks.append(self.programs.check)

    def load_data(self):
        # Half of the files are written twice, so that the log grows enough for a snapshot.
        for number in range(self.size.file_count * 3 // 2):
            self.store({b"file/%d" % (number % self.size.file_count): random.randbytes(FILE_BYTES)})
            if number == Limits().trailing_bytes // FILE_BYTES + 1:
                self.cut_index = self.admin.put("mark", "")
        # These come last, so that a start finds them in the log and must apply each key again.
        for room in range(1, self.size.transaction_count):
            self.store_room(room)

    def pull_the_leaders_cable(self):
        def pi_4_leads():
            if [status.leader for status in self.statuses()] == [PI_4] * len(BOARDS):
                return True
            # After a stall of its card it has handed over.
            with suppress(Refused, Timeout, Unavailable):
                self.admin.transfer(PI_4, timeout_s=5)
            return False

        self.wait(pi_4_leads, "the Pi 4 leads")
        self.cluster.network.unplug(PI_4)
        self.wait_for_programs()
        self.cluster.network.plug(PI_4)

    def replace_a_card(self):
        board = ZEROS[-1]

        def is_admitted():
            if any(s.id == board and s.condition == "running" for s in self.statuses()):
                return True
            with suppress(Refused, Timeout, Unavailable):  # until the leader has heard the board
                self.admin.change_members("replace", board, timeout_s=5)
            return False

        # A node keeps some of the log before its snapshot, and any of the others may lead.
        def are_logs_cut():
            snapshots = [self.cluster.home(one).glob("data/snapshots/*.snap") for one in BOARDS]
            if all(any(int(p.stem) >= self.cut_index for p in paths) for paths in snapshots):
                return True
            self.store({b"file/0": random.randbytes(FILE_BYTES)})
            return False

        self.wait(are_logs_cut, "no board has the beginning of the log")
        self.cluster.switch_off(board)
        self.cluster.insert_new_card(board)
        self.cluster.switch_on(board)
        self.wait(is_admitted, "the board with the new card is a member")
        self.cluster.network.scan(board, SCAN_S)

    def restart_all_boards(self):
        # Only now may the cluster be away for longer than the time to live of the lock.
        assert len(self.programs.tokens) == 1, "the lock was lost"
        for board in BOARDS:
            self.cluster.switch_off(board)
        for board in BOARDS:
            self.cluster.switch_on(board)

    def check_that_nothing_is_lost(self):
        written = dict(self.writes.acknowledged)
        self.wait(
            lambda: self.programs.watched.items() >= written.items(), "the watch has all keys"
        )
        self.running.close()
        assert self.programs.tokens == sorted(set(self.programs.tokens))
        self.wait_until_well()
        assert [self.cluster.shut_down(board) for board in reversed(BOARDS)] == [0] * len(BOARDS)
        expected = self.stored | self.writes.acknowledged
        for board in BOARDS:
            assert missing_keys(self.cluster.home(board) / "data", expected) == [], f"pi{board}"


def missing_keys(directory, expected):
    """Return the keys that the data directory lacks, or has with another value."""
    _, machine = read_held_state(RealDisk(), str(directory))

    def values(key):
        return [one.value for one in unpack_listing(machine.query(pack_query(Get(key=key)))).items]

    return [key for key, value in expected.items() if values(key) != [value]]


@pytest.fixture
def cluster(size, tmp_path, monkeypatch):
    """Boards that are off. The test runs on the owner's computer, and a failure shows journals."""
    # libzmq connects from its own thread. If an earlier test had started that, it would be outside
    # the simulated network, and would try these addresses on the real one.
    context = shared_context._make()
    shared_context.keep_untouched(context)
    monkeypatch.setattr(shared_context, "_context", context)
    with (
        Network(LINKS) as network,
        network.inside(COMPUTER),
        closing(ZeroCluster(tmp_path, network, size.settings)) as made,
    ):
        monkeypatch.setenv("RAFTPI_KEY", str(made.key_file("anna")))
        yield made
        for board in BOARDS:
            print(made.log(board))


@pytest.mark.parametrize(
    "size", [pytest.param(SHORT, id="short"), pytest.param(LONG, id="long", marks=pytest.mark.soak)]
)
def test_a_pulled_cable_a_new_card_and_a_restart_lose_nothing(cluster, size, capsys):
    def show(text):
        with capsys.disabled():
            print(f"\n  {text}", end=" ", flush=True)

    with ExitStack() as stack:
        scenario = Scenario(cluster, size, stack)
        for step in (
            scenario.start,
            scenario.load_data,
            scenario.pull_the_leaders_cable,
            scenario.replace_a_card,
            scenario.restart_all_boards,
        ):
            began_s = time.monotonic()
            step()
            scenario.wait_until_well()
            scenario.wait_for_programs()
            show(f"{step.__name__.replace('_', ' ')}: {time.monotonic() - began_s:.0f} s")
        scenario.check_that_nothing_is_lost()
    show(f"longest time between two pings of a watchdog: {cluster.longest_silence_s:.1f} s")
    assert cluster.longest_silence_s <= unit_limit_s("WatchdogSec")

    journals = "".join(map(cluster.log, BOARDS))
    assert "Traceback" not in journals
    # Otherwise the test was easier than it says.
    assert f"pi{ZEROS[-1]} continues from a snapshot" in journals
    assert STALL_TEXT in journals
    assert all(cluster.processors[board].throttled_count() for board in ZEROS)
