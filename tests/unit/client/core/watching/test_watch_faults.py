"""Watches whose calls are cancelled at random, among random faults of production nodes.

No watch may meet an event that the table of its phases lacks, or miss a change. And the table must
list nothing that does not occur.
"""

from collections import Counter
from contextlib import suppress
from itertools import count

import pytest

from raftpi.client.core.locking.observer import Observer
from raftpi.client.core.routing.caller import FOREVER_US
from raftpi.client.core.watching import watch_calls
from raftpi.client.core.watching.watch_phases import TRANSITIONS, Phase
from raftpi.client.core.watching.watch_state import WatchState
from raftpi.command import Put, Stamp, pack_command, unpack_command
from raftpi.coordination import FEATURE_LEVEL
from raftpi.errors import Refused, Timeout, Unavailable
from raftpi.kv import state_machine, watch_buffer
from raftpi.raft.log import EntryKind
from raftpi.verification.sim.client_machine import ClientMachine, VirtualCaller
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.node_driver import endpoint_of
from raftpi.verification.sim.virtual_time import DriftingClock, SeededRandom
from tests.support.soak import soak_size

SECOND_US = 1_000_000
BUFFER_COUNT = 8
KEY_COUNT = 3
ROUND_COUNT = 12
SHORT_US = 20_000
OUTAGE_US = 700_000  # long enough for a stale event, with the short times of this test
TIMEOUTS_US = (0, 1_000, SHORT_US, 2 * SECOND_US, None)
CANCELLED = object()


class Site:
    """The boards and the machine of a program. Each value names the cluster that has stored it."""

    def __init__(self, seed):
        self.rng = SeededRandom(f"watch faults {seed}")
        self.puts = {}  # by that value: the revision and the key of each
        self.has_faults = True
        self._sequences = count(1)
        self._found(None)
        self.machine = ClientMachine(self.cluster, DriftingClock(), self.rng.stream("pc"), loss=0)
        self.machine.start()

    def _found(self, scheduler):
        self.cluster = VirtualCluster(
            3,
            self.rng.new_id(),
            keep_sent=False,
            feature_level=FEATURE_LEVEL,
            buffer_count=BUFFER_COUNT,
            scheduler=scheduler,
        )
        self.name = b"cluster %d" % len(self.puts)
        puts = self.puts[self.name] = []

        def note(entry):
            if entry.kind is EntryKind.COMMAND:
                puts.append((entry.index, unpack_command(entry.command)[1].key))

        self.cluster.context.commit_history.on_commit = note
        self.cluster.elect()
        self.write(KEY_COUNT)
        assert self.cluster.run_until(lambda: len(puts) == KEY_COUNT)

    def write(self, put_count=2):
        leader = self.cluster.leader()
        for _ in range(put_count if leader else 0):
            sequence = next(self._sequences)
            put = Put(key=b"%d" % (sequence % KEY_COUNT), value=self.name)
            self.cluster.submit(leader, pack_command(Stamp(1, sequence, 1, 0), put), None)

    def overflow_history(self):
        self.write(2 * BUFFER_COUNT)

    def wipe(self):
        for node_id in self.cluster.boards:
            self.cluster.crash(node_id, hint=True)
        self._found(self.cluster.scheduler)
        self.machine.boards = {endpoint_of(one.name): one for one in self.cluster.boards.values()}

    def restart_board(self):
        node_id = self.rng.pick(list(self.cluster.boards))
        self.cluster.crash(node_id, hint=self.rng.happens(0.5))
        self.cluster.start(node_id)

    def split(self):
        """Let the nodes lose their majority before the program takes its next step."""
        self.machine.pause()
        for node_id in self.cluster.boards:
            self.cluster.isolate(node_id)
        self.cluster.run_for_us(OUTAGE_US)
        self.machine.resume()
        self.cluster.run_for_us(self.rng.pick((SHORT_US, OUTAGE_US)))
        self.cluster.heal()

    def cut_off(self, meanwhile=lambda: None, span_us=OUTAGE_US):
        self.machine.link.is_cut_off = True
        meanwhile()
        self.cluster.run_for_us(span_us)
        self.machine.link.repair()

    def slow_down(self):
        self.machine.link.late_us = SHORT_US

    def any_fault(self):
        changes = (self.write, self.overflow_history, self.wipe, self.restart_board)
        if self.rng.happens(0.3):
            self.cut_off(self.rng.pick(changes))
        else:
            self.rng.pick((*changes, self.split, self.split, self.slow_down))()


class Program:
    """Reads a watch in one of the ways of the library, and checks its events."""

    def __init__(self, site, number):
        self._site = site
        self._rng = site.rng.stream(f"program {number}")
        self._caller, self._second, self._background = (VirtualCaller(site.machine) for _ in "123")
        self._interrupted = []  # watches that must read ahead
        self._begin()
        self._caller.start(self._run())
        self._second.start(self._read_beside())
        self._background.start(self._read_ahead())

    def has_everything(self):
        newest = self._site.puts[self._site.name][-1][0]
        is_current = self._name == self._site.name and not self.state.was_told_stale
        return is_current and self._revision >= newest

    def _begin(self):
        rng, puts = self._rng, self._site.puts[self._site.name] or [(0, b"")]
        self._way = rng.pick(("client", "client", "gateway", "gateway", "holder", "observer"))
        after = rng.pick((0, puts[-1][0], rng.pick(puts)[0])) * (self._way != "observer")
        self._name, self._revision = None, after
        state = self.state = WatchState(locks=False, prefix=b"", exact=False, after=after)
        if self._way == "gateway" and rng.happens(0.5):
            state.begin_stale()
        if self._way in ("client", "observer"):
            state.least_us = SECOND_US
        state.wait_us, state.answer_us = 200_000, 100_000
        state.wants_stream = self._way != "holder"
        self._observer = Observer(state, SECOND_US, None) if self._way == "observer" else None

    def _run(self):
        rng, site, caller = self._rng, self._site, self._caller
        while True:
            state = self.state
            state.state_limit_bytes = int(self._happens(0.1))  # a state is refused then
            yield from self._read(caller)
            if self._way == "holder" and self._happens(0.2):
                state.move_to(rng.pick(site.machine.endpoints))
            if self._happens(0.02):
                with suppress(Timeout, Unavailable):
                    yield from self._call(caller, watch_calls.read_locks(caller, b"", SECOND_US))
            if state.is_closed or self._happens(0.02):
                state.close()
                state.node.end_stream()
                self._begin()
            yield from caller.sleep(rng.pick((1, SHORT_US, 5 * SHORT_US)))

    def _read_beside(self):
        """Read the same watch in a second thread, or close it."""
        while True:
            yield from self._second.sleep(self._rng.below(SECOND_US))
            if self._happens(0.05):
                self.state.close()
            elif self._way == "client":
                yield from self._read(self._second)

    def _read_ahead(self):
        while True:
            while self._interrupted:
                steps = watch_calls.read_ahead(self._background, self._interrupted.pop())
                yield from self._background.call(steps)
            yield FOREVER_US

    def _read(self, caller):
        state = self.state
        steps = watch_calls.next_event(caller, state, self._rng.pick(TIMEOUTS_US))
        try:
            event = yield from self._call(caller, steps, may_cancel=self._observer is None)
        except Refused as error:
            if "watch a longer prefix" not in str(error):
                raise
            return
        if event is CANCELLED:
            if state.begin_to_read_ahead(has_stream=self._rng.happens(0.5)):
                self._interrupted.append(state)
                self._background.wake()
        elif event is not None:
            state.note_returned(event)
            self._check(event)
            if self._observer is not None:
                list(self._observer.news(event))

    def _call(self, caller, steps, *, may_cancel=True):
        """Make a call, which may be cancelled wherever it waits."""

        def cancellable():
            try:
                until_us = next(steps)
                while not (may_cancel and self._happens(0.05)):
                    events = yield until_us
                    if may_cancel and self._happens(0.05):  # with replies that it never sees
                        break
                    until_us = steps.send(events)
            except StopIteration as end:
                return end.value
            finally:
                steps.close()
            return CANCELLED

        return caller.call(cancellable())

    def _happens(self, probability):
        return self._site.has_faults and self._rng.happens(probability)

    def _check(self, event):
        found = [(change.revision, change.key) for change in event.changes]
        name = event.changes[0].value if found else self._name
        puts = [put for put in self._site.puts.get(name, ()) if put[0] <= event.revision]
        if event.is_reset:
            assert not found or {key: at for at, key in found} == {key: at for at, key in puts}
            self._name = name if found else None
        elif found or not event.is_stale:
            assert self._name in (None, name), "a change of another cluster follows no reset"
            assert found == [put for put in puts if put[0] > self._revision]
            self._name = name
        else:
            return
        self._revision = event.revision


def run(seed):
    site = Site(seed)
    programs = [Program(site, number) for number in range(3)]

    def reach(*phases):
        site.cluster.run_until(lambda: any(p.state.phase in phases for p in programs), OUTAGE_US)

    # Most phases last only for a round trip, so the fault must come just when one begins.
    for _ in range(ROUND_COUNT):
        site.cluster.run_for_us(site.rng.below(OUTAGE_US))
        if site.rng.happens(0.6):
            site.cut_off(site.write)
            reach(Phase.CATCHING_UP)
        if site.rng.happens(0.5):
            site.cut_off(site.overflow_history, SHORT_US)
            reach(Phase.NEEDS_STATE, Phase.CATCHING_UP_NEEDS_STATE)
        site.any_fault()
    site.has_faults = False
    site.machine.link.repair()
    site.cluster.run_for_us(3 * SECOND_US)
    site.cluster.elect()
    put_count = len(site.puts[site.name])
    site.write(1)
    assert site.cluster.run_until(lambda: len(site.puts[site.name]) > put_count)
    assert site.cluster.run_until(lambda: all(one.has_everything() for one in programs)), seed


@pytest.fixture
def pairs(monkeypatch):
    """Count the events of each phase. Answers are short, so that each phase has many steps."""
    monkeypatch.setattr(watch_buffer, "ANSWER_ITEMS", 1)
    monkeypatch.setattr(state_machine, "ANSWER_ITEMS", 2)
    monkeypatch.setattr(watch_calls, "STALE_AFTER_US", SHORT_US)
    counts, after = Counter(), Phase.after

    def count_pair(phase, event):
        counts[phase, event] += 1
        return after(phase, event)

    monkeypatch.setattr(Phase, "after", count_pair)
    return counts


def test_exactly_the_events_in_the_table_occur(pairs):
    listed = {(phase, event) for phase, row in TRANSITIONS.items() for event in row}
    for seed in range(100):  # a few are enough, but each change of a node changes the runs
        run(seed)
        if set(pairs) == listed:
            break
    assert set(pairs) == listed


@pytest.mark.soak
@pytest.mark.usefixtures("pairs")
@pytest.mark.parametrize("seed", range(100, soak_size(120, full=500)))
def test_no_watch_fails_or_misses_a_change(seed):
    run(seed)
