"""Events that repeat are counted, so that a state that lasts for days costs the SD card little."""

import re
from collections.abc import Callable, Iterator

import pytest

from raftpi.daemon.counting_journal import CountingJournal
from raftpi.node.members import MemberChange
from raftpi.verification.sim.cluster import VirtualCluster
from tests.system.test_journal import Collector

SECOND_US = 1_000_000
MINUTE_US = 60 * SECOND_US
DAY_US = 24 * 60 * MINUTE_US
RECORDED_US = 10 * SECOND_US

# (time, text) of each event, in microseconds.
Events = list[tuple[int, str]]


class Lines:
    """A journal on virtual time, and the lines that it has written."""

    def __init__(self) -> None:
        self.now_us = 5 * DAY_US
        self._collector = Collector()
        self.times_us: list[int] = []
        self.journal = CountingJournal(
            name="pi2", level="info", handler=self._collector, now_us=lambda: self.now_us
        )

    def log(self, text: str, severity: str = "info") -> None:
        self.journal.log(text, severity)
        self._note_times()

    def wait(self, span_us: int) -> None:
        """Let time pass, and write what is due every second, as the daemon does."""
        end_us = self.now_us + span_us
        while self.now_us < end_us:
            self.now_us = min(end_us, self.now_us + SECOND_US)
            self.journal.write_counts()
            self._note_times()

    def take(self) -> list[str]:
        """Return the lines since the last call."""
        records, self._collector.records = self._collector.records, []
        self.times_us = []
        return [record.getMessage().removeprefix("pi2 ") for record in records]

    def _note_times(self) -> None:
        missing_count = len(self._collector.records) - len(self.times_us)
        self.times_us += [self.now_us] * missing_count


def test_an_event_that_repeats_is_written_twice_and_then_counted() -> None:
    lines = Lines()
    for term in range(1, 41):
        lines.log(f"starts a pre-vote in term {term}")
        lines.wait(SECOND_US)
    assert lines.take() == [
        "starts a pre-vote in term 1",
        "starts a pre-vote in term 2",
        "starts a pre-vote in term 21 (19 times in the last 20 seconds)",
    ]
    lines.wait(10 * MINUTE_US)
    assert lines.take() == [
        "starts a pre-vote in term 40 (19 times in the last 10 minutes)",
        "starts a pre-vote in term 40 (none in the last 10 minutes)",
    ]
    lines.log("starts a pre-vote in term 41")
    lines.log("starts a pre-vote in term 42")
    assert len(lines.take()) == 2, "it begins anew"


def test_a_single_event_that_had_to_wait_is_written_as_it_is() -> None:
    lines = Lines()
    for term in (4, 5, 6):
        lines.log(f"leads term {term}")
    lines.wait(20 * SECOND_US)
    assert lines.take() == ["leads term 4", "leads term 5", "leads term 6"]


def test_names_and_severities_are_told_apart_but_numbers_are_not() -> None:
    lines = Lines()
    for name in ("pi1", "pi2", "node-1", "node-2"):
        lines.log(f"follows {name} in term 7")
        lines.log(f"follows {name} in term 8")
    lines.log("the disk is full: 17 bytes are free")
    lines.log("the disk is full: 17 bytes are free", "error")
    assert len(lines.take()) == 10
    for port in range(1000, 1010):
        lines.log(f"rejects a connection from 10.0.0.7:{port}: unknown key")
    assert len(lines.take()) == 2


def test_what_was_only_counted_is_written_at_the_end() -> None:
    lines = Lines()
    for _ in range(5):
        lines.log("knows no leader")
    lines.take()
    lines.journal.close()
    assert lines.take() == ["knows no leader (3 more times)"]


def test_many_kinds_of_events_take_little_memory() -> None:
    lines = Lines()
    for number in range(1_000):
        lines.log(f"hears x{number}x")
    assert len(lines.journal._kinds) <= 100


# --- states that last for a day -------------------------------------------------------------------


def recorded(cluster: VirtualCluster, node_id: int) -> Events:
    """Return the events of a node in the next seconds."""
    journal = cluster.boards[node_id].journal
    cluster.run_for_us(2 * SECOND_US)
    before, start_us = len(journal), cluster.now_us
    cluster.run_for_us(RECORDED_US)
    pairs = [line.split(" ", 1) for line in journal[before:]]
    return [(int(time_us) - start_us, text) for time_us, text in pairs]


def removed_while_off() -> Events:
    cluster = VirtualCluster(3, seed=51)
    leader = cluster.elect()
    removed = leader % 3 + 1
    cluster.crash(removed)
    cluster.run_for_us(SECOND_US)
    change = MemberChange(verb="remove", node_id=removed)
    cluster.node(leader).change_members("asked", change, cluster.now_us)
    cluster.run_for_us(SECOND_US)
    cluster.start(removed)
    return recorded(cluster, removed)


def two_of_four() -> Events:
    cluster = VirtualCluster(4, seed=52)
    cluster.elect()
    cluster.crash(1)
    cluster.crash(2)
    return recorded(cluster, 3)


def cut_off() -> Events:
    cluster = VirtualCluster(3, seed=53)
    follower = cluster.elect() % 3 + 1
    cluster.isolate(follower)
    return recorded(cluster, follower)


def leaders_in_turn() -> Events:
    def events() -> Iterator[tuple[int, str]]:
        for term in range(10):
            yield term * SECOND_US, f"knows no leader in term {term}"
            yield term * SECOND_US, f"starts a pre-vote in term {term}"
            yield term * SECOND_US, f"starts an election in term {term + 1}"
            yield (
                term * SECOND_US,
                f"leads term {term + 1}" if term % 2 else "follows pi1 in term 3",
            )

    return list(events())


def wrong_key() -> Events:
    text = "rejects a connection from 10.0.0.7: its key is not in trusted.toml"
    return [(number * SECOND_US // 4, text) for number in range(40)]


@pytest.mark.parametrize(
    "state", [removed_while_off, two_of_four, cut_off, leaders_in_turn, wrong_key]
)
def test_a_state_that_lasts_for_a_day_takes_few_lines(state: Callable[[], Events]) -> None:
    events = state()
    kinds = {re.sub(r"\d+", "0", text) for _, text in events}
    lines = Lines()
    end_us = lines.now_us + DAY_US
    cycle_count = 0
    while lines.now_us < end_us:
        begin_us = lines.now_us
        for time_us, text in events:
            lines.wait(begin_us + time_us - lines.now_us)
            lines.log(text)
        # Later, less often is enough: the journal forgets a state only after ten quiet minutes.
        cycle_count += 1
        lines.wait(begin_us + RECORDED_US - lines.now_us if cycle_count < 10 else 5 * MINUTE_US)
    times_us = lines.times_us
    assert len(times_us) <= 8 * len(kinds)
    for position, time_us in enumerate(times_us):
        near = [other for other in times_us[position:] if other < time_us + 20 * SECOND_US]
        assert len(near) <= 10
    lines.take()
    lines.wait(20 * MINUTE_US)
    assert all("none in the last 10 minutes" in text for text in lines.take()), "its end is told"


def deny(lines: Lines, name: str, client: str = "a") -> None:
    lines.journal.log(f"denies {name}", "warning", {"client": client})


def test_a_refusal_that_repeats_hides_no_other_one_of_its_client() -> None:
    lines = Lines()
    for number in range(5):
        deny(lines, f"k{number}")
    deny(lines, "alarm")
    lines.journal.close()
    assert lines.take() == [
        *("denies k0", "denies k1", "denies alarm"),
        "denies k4, or the same with other numbers (3 more times)",
    ]


def test_only_ten_kinds_of_refusals_are_listed_for_a_client_in_an_hour() -> None:
    lines = Lines()
    clients = [f"c{number}" for number in range(12)]
    for size in [*range(1, 31)] * 3:
        for client in clients:
            deny(lines, "x" * size, client)
    assert len(lines.take()) == len(clients) * 11 * 2
    lines.wait(30 * MINUTE_US)
    others = "denies other requests of c0, which are too many to list"
    assert f"{others} (58 times in the last 20 seconds)" in lines.take()
    deny(lines, "new", "c0")
    lines.wait(30 * MINUTE_US)
    deny(lines, "new", "c0")
    assert lines.take() == [others, "denies new"]
