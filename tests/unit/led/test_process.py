"""The LED service: with fake messages and a fake LED, and with a real node."""

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.health.status_led import (
    CUT_OFF,
    ELECTION,
    FOLLOWER,
    HUNG_AFTER_US,
    IDENTIFY,
    LEADER,
    OFFLINE,
    LedState,
    Pattern,
)
from raftpi.led import process
from raftpi.led.feed import LedPublisher, LedSubscriber
from raftpi.led.gpio import Buzzer
from raftpi.led.process import LedProcess, LedTracker
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.status import NodeStatus, pack_status
from tests import ROOT
from tests.support.waiting import wait_until
from tests.unit.led.test_feed import LEADING
from tests.unit.led.test_gpio import section

RECORDING = Path(__file__).parent / "recording_pins"
RED, GREEN, BLUE = (1, 0, 0), (0, 1, 0), (0, 0, 1)
RECEIVED_US = 5_000_000
ELECTION_MAX_US = 300_000


# --- What the LED shows ---


def status(**changes: object) -> NodeStatus:
    values: dict[str, object] = {
        "id": 1,
        "name": "pi1",
        "cluster_id": 7,
        "replica_id": 11,
        "condition": "running",
        "role": "follower",
        "term": 3,
        "leader": 2,
        "voted_for": 2,
        "last_index": 9,
        "commit_index": 9,
        "applied_index": 9,
        "durable_index": 9,
        "election_max_us": ELECTION_MAX_US,
    }
    return NodeStatus(**{**values, **changes})  # type: ignore[arg-type]


def tracker_with(**changes: object) -> LedTracker:
    tracker = LedTracker()
    tracker.connected()
    tracker.received(status(**changes), RECEIVED_US)
    return tracker


def test_without_a_status_the_node_is_offline() -> None:
    tracker = LedTracker()
    assert tracker.led(0) == OFFLINE
    assert tracker.next_change_us(0) is None
    tracker.connected()
    assert tracker.led(0) == OFFLINE


def test_a_lost_connection_is_red_at_once_and_the_old_status_is_forgotten() -> None:
    tracker = tracker_with()
    assert tracker.led(RECEIVED_US) == FOLLOWER
    tracker.disconnected()
    assert tracker.led(RECEIVED_US) == OFFLINE
    assert tracker.next_change_us(RECEIVED_US) is None
    tracker.connected()
    assert tracker.led(RECEIVED_US + 1) == OFFLINE
    tracker.received(status(), RECEIVED_US + 2)
    assert tracker.led(RECEIVED_US + 2) == FOLLOWER


@pytest.mark.parametrize(
    ("changes", "before", "limit_us", "after"),
    [
        ({}, FOLLOWER, HUNG_AFTER_US + 1, OFFLINE),
        ({"role": "leader", "leader": 1, "lease_us": 130_000}, LEADER, 130_000, ELECTION),
        ({"identify_us": 250_000}, IDENTIFY, 250_000, FOLLOWER),
        (
            {"role": "candidate", "leader": 0, "quorum_silence_us": 700_000},
            ELECTION,
            3 * ELECTION_MAX_US - 700_000 + 1,
            CUT_OFF,
        ),
    ],
)
def test_the_led_changes_exactly_at_the_announced_time(
    changes: dict[str, object], before: LedState, limit_us: int, after: LedState
) -> None:
    tracker = tracker_with(**changes)
    assert tracker.next_change_us(RECEIVED_US) == RECEIVED_US + limit_us
    assert tracker.led(RECEIVED_US + limit_us - 1) == before
    assert tracker.led(RECEIVED_US + limit_us) == after


def test_a_leader_that_hangs_changes_from_blue_to_yellow_to_red() -> None:
    tracker = tracker_with(role="leader", leader=1, lease_us=130_000)
    now_us = RECEIVED_US
    seen = [tracker.led(now_us)]
    while (next_us := tracker.next_change_us(now_us)) is not None:
        now_us = next_us
        if tracker.led(now_us) != seen[-1]:
            seen.append(tracker.led(now_us))
    assert seen == [LEADER, ELECTION, OFFLINE]
    assert now_us - RECEIVED_US <= 500_000 or tracker.led(RECEIVED_US + 500_000) == OFFLINE


# --- The loop ---


class FakeSubscriber:
    """A StatusSubscriber that returns prepared messages."""

    def __init__(self) -> None:
        self.queued: list[bytes] = []
        self.is_connected = True
        self.lost = 0
        self.endpoints = {1: "ipc://status"}

    def follow(self, endpoints: dict[int, str]) -> None:
        self.endpoints = endpoints

    def read(self) -> dict[int, bytes]:
        newest = {1: self.queued[-1]} if self.queued else {}
        self.queued = []
        return newest

    def connected(self, node_id: int) -> bool:
        return self.is_connected

    def lost_count(self, node_id: int) -> int:
        return self.lost

    def next_renewal_us(self) -> int | None:
        return None


class FakeDriver:
    """A LedDriver that remembers what it shows."""

    def __init__(self) -> None:
        self.led: LedState | None = None
        self.final: LedState | None = None

    def show(self, led: LedState, at_us: int) -> int | None:
        self.led = led
        return None if led.pattern is Pattern.STEADY else at_us + 80_000

    def close(self, final: LedState | None = None) -> None:
        self.final = final


class Setup:
    """A LedProcess with fake messages, a fake LED and a fake clock."""

    def __init__(self, runtime: Path = Path(os.devnull), **options: object) -> None:
        self.subscriber, self.driver = FakeSubscriber(), FakeDriver()
        self.now_us = 1_000_000
        self.beeps: list[bool] = []
        self.process = LedProcess(
            subscriber=self.subscriber,  # type: ignore[arg-type]
            led_feed=LedSubscriber(runtime),
            node_id=1,
            endpoint="ipc://status",
            driver=self.driver,  # type: ignore[arg-type]
            buzzer=Buzzer(self.beeps.append),
            clock_us=lambda: self.now_us,
            **{"style": {}, **options},  # type: ignore[arg-type]
        )

    def receive(self, **changes: object) -> int:
        self.subscriber.queued.append(pack_status(status(**changes)))
        return self.process.turn()


def test_it_shows_the_status_and_sleeps_until_the_status_is_too_old() -> None:
    setup = Setup()
    assert setup.receive() == 401
    assert setup.driver.led == FOLLOWER
    setup.now_us += 401_000
    setup.process.turn()
    assert setup.driver.led == OFFLINE


def test_without_a_deadline_it_sleeps_for_a_minute() -> None:
    setup = Setup()
    assert setup.process.turn() == 60_000
    assert setup.driver.led == OFFLINE


def test_a_pattern_and_a_watchdog_shorten_the_sleep() -> None:
    setup = Setup()
    assert setup.receive(role="candidate", leader=0) == 80
    setup = Setup(progress=lambda now_us: now_us + 5_000)
    assert setup.receive() == 5


def test_the_status_from_before_a_restart_is_forgotten() -> None:
    setup = Setup()
    setup.receive(role="leader", leader=1, lease_us=130_000)
    assert setup.driver.led == LEADER
    setup.subscriber.lost += 1
    setup.process.turn()
    assert setup.driver.led == OFFLINE
    setup.receive()
    assert setup.driver.led == FOLLOWER


def test_it_leaves_the_status_feed_for_as_long_as_the_led_feed_works(tmp_path: Path) -> None:
    setup = Setup(tmp_path)
    for _ in range(2):
        with closing(LedPublisher(tmp_path)) as publisher:
            setup.receive()
            publisher.accept()
            setup.process.turn()
            assert (setup.driver.led, list(setup.subscriber.endpoints)) == (FOLLOWER, [1])
            publisher.publish(LEADING)
            setup.process.turn()
            assert (setup.driver.led, setup.subscriber.endpoints) == (LEADER, {})
            for wait_us, shown in ((LEADING.lease_us, ELECTION), (HUNG_AFTER_US, OFFLINE)):
                setup.now_us += wait_us
                setup.process.turn()
                assert setup.driver.led == shown
            publisher.publish(LEADING)
            setup.process.turn()
            assert setup.driver.led == LEADER
        setup.process.turn()
        assert (setup.driver.led, setup.subscriber.endpoints) == (OFFLINE, {1: "ipc://status"})
    # A released daemon has no LED feed. The file of the socket is still there.
    setup.receive()
    setup.process.turn()
    assert (setup.driver.led, list(setup.subscriber.endpoints)) == (FOLLOWER, [1])


def test_an_invalid_message_is_ignored() -> None:
    setup = Setup()
    setup.subscriber.queued.append(b"\xc1")
    setup.process.turn()
    assert setup.driver.led == OFFLINE


def test_the_buzzer_beeps_once_for_a_new_leader_but_not_at_the_start() -> None:
    setup = Setup()
    setup.receive(role="leader", leader=1, lease_us=130_000)
    assert setup.beeps == []
    setup.receive()
    setup.receive(role="leader", leader=1, lease_us=130_000)
    setup.receive(role="leader", leader=1, lease_us=130_000)
    assert setup.beeps == [True]
    setup.now_us += 150_000
    setup.process.turn()
    assert setup.beeps == [True, False]


def test_the_buzzer_is_quiet_when_only_a_member_falls_silent_or_returns() -> None:
    setup = Setup()
    leader = {"role": "leader", "leader": 1, "lease_us": 130_000}
    setup.receive(**leader)
    for silent in (("pi3",), ()):
        setup.receive(**leader, silent=silent)
    assert setup.beeps == []
    setup.receive()
    setup.receive(**leader, silent=("pi3",))
    assert setup.beeps == [True]


def test_the_configured_patterns_are_shown() -> None:
    setup = Setup(style={FOLLOWER: Pattern.WINKING, ELECTION: Pattern.FLASHING})
    setup.receive()
    assert setup.driver.led == LedState(color=FOLLOWER.color, pattern=Pattern.WINKING)


def test_the_led_is_red_after_the_end() -> None:
    setup = Setup()
    setup.receive()
    setup.process.leave_red()
    assert setup.driver.final == OFFLINE


def test_a_beep_ends_with_the_service() -> None:
    setup = Setup()
    setup.process.turn()
    setup.receive(role="leader", leader=1, lease_us=200_000)
    setup.process.leave_red()
    assert setup.beeps == [True, False]


# --- The self-test ---


class RecordingDriver:
    """A LedDriver that remembers what it showed, and a clock that advances only during sleeps."""

    def __init__(self) -> None:
        self.now_us = 0
        self.shown: list[LedState] = []

    def show(self, led: LedState, at_us: int) -> int | None:
        if not self.shown or self.shown[-1] != led:
            self.shown.append(led)
        return at_us + 100_000

    def close(self, final: LedState | None = None) -> None:
        return None

    def sleep_us(self, duration_us: int) -> None:
        assert duration_us > 0
        self.now_us += duration_us


def test_the_self_test_shows_and_names_every_colour_and_state() -> None:
    recorder = RecordingDriver()
    texts: list[str] = []
    steps = process.self_test_steps(section(), {})
    process.show_steps(
        recorder,  # type: ignore[arg-type]
        steps,
        report=texts.append,
        clock_us=lambda: recorder.now_us,
        sleep_us=recorder.sleep_us,
    )
    assert recorder.shown == [step.led for step in steps]
    assert [text.split()[1] for text in texts[:3]] == ["red", "green", "blue"]
    assert "GPIO 17" in texts[0]
    assert "cut off" in " ".join(texts)
    assert steps[-1].led == IDENTIFY
    assert recorder.now_us == sum(step.duration_us for step in steps)
    assert texts[-1] == process.ADVICE


# --- With a real node ---


class RealLed:
    """`python -m raftpi.led` with pins that record their changes in a file."""

    def __init__(self, config: Path, record: Path, module: str = "raftpi.led") -> None:
        self._record = record
        paths = os.pathsep.join((str(RECORDING), str(ROOT)))
        environment = {
            **os.environ,
            "PYTHONPATH": paths,
            "GPIOZERO_PIN_FACTORY": "recording",
            "RECORDING_PINS_FILE": str(record),
        }
        words = [sys.executable, "-m", *module.split(), "--config", str(config)]
        self.process = subprocess.Popen(words, env=environment, cwd="/")

    def levels(self) -> tuple[int, ...]:
        """Return the current levels of red, green and blue."""
        found = {17: 0, 27: 0, 22: 0}
        text = self._record.read_text() if self._record.exists() else ""
        for line in text.splitlines():
            _, pin, level = line.split()
            found[int(pin)] = int(level)
        return tuple(found.values())

    def wait_for(self, levels: tuple[int, ...]) -> None:
        """Wait until the LED shows this."""
        wait_until(lambda: self.levels() == levels, f"the LED shows {levels}")


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[LocalCluster]:
    """Yield a cluster of one node, with a runtime directory for its Unix sockets."""
    cluster = LocalCluster.create(tmp_path / "cluster", nodes=1)
    (tmp_path / "cluster" / "pi1" / "run").mkdir()
    cluster.start()
    yield cluster
    cluster.resume(1)
    cluster.kill(1)


@pytest.fixture
def led(cluster: LocalCluster, tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[RealLed]:
    module = getattr(request, "param", "raftpi.led")
    made = RealLed(Path(cluster.node(1).config), tmp_path / "record", module)
    made.wait_for(BLUE)
    yield made
    made.process.kill()
    made.process.wait()


@pytest.mark.slow
@pytest.mark.parametrize("led", ["tests.unit.led.service_without_time"], indirect=True)
def test_the_led_is_red_as_soon_as_the_node_is_killed_and_blue_after_its_restart(
    cluster: LocalCluster, led: RealLed
) -> None:
    cluster.kill(1)
    led.wait_for(RED)
    cluster.start_node(1)
    led.wait_for(BLUE)


@pytest.mark.slow
def test_the_led_feed_alone_shows_identify(cluster: LocalCluster, led: RealLed) -> None:
    def connections(name: str) -> int:
        path = Path(cluster.node(1).config).parent / "run" / name
        return Path("/proc/net/unix").read_text().count(str(path)) - 1

    wait_until(lambda: (connections("led.sock"), connections("status.sock")) == (1, 0))
    with Client(cluster.node(1).client) as client:
        client.identify(1)
    led.wait_for((1, 1, 1))


@pytest.mark.slow
def test_the_led_is_red_while_the_node_hangs(cluster: LocalCluster, led: RealLed) -> None:
    cluster.pause(1)
    led.wait_for(RED)
    cluster.resume(1)
    led.wait_for(BLUE)


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_the_led_stays_red_after_the_service_is_stopped(
    led: RealLed, number: signal.Signals
) -> None:
    led.process.send_signal(number)
    assert led.process.wait(10) == 0
    assert led.levels() == RED


@pytest.mark.slow
def test_a_closed_terminal_ends_the_self_test_like_ctrl_c(tmp_path: Path) -> None:
    config = LocalCluster.create(tmp_path / "cluster", nodes=1).node(1).config
    led = RealLed(Path(config), tmp_path / "record", "raftpi led --self-test")
    with led.process:
        led.wait_for(RED)
        led.process.send_signal(signal.SIGHUP)
    assert led.process.returncode == 130


def run_led(config: Path, environment: dict[str, str]) -> "Callable[[], tuple[int, str]]":
    def run() -> tuple[int, str]:
        done = subprocess.run(
            [sys.executable, "-m", "raftpi", "led", "--config", str(config)],
            env={**os.environ, "PYTHONPATH": str(ROOT), **environment},
            capture_output=True,
            text=True,
            check=False,
            timeout=60,
            cwd="/",
        )
        return done.returncode, done.stderr

    return run


def test_a_bad_configuration_has_its_exit_code(tmp_path: Path) -> None:
    config = tmp_path / "raftpi.toml"
    config.write_text("[lamp]\nred = 99\n")
    code, errors = run_led(config, {"GPIOZERO_PIN_FACTORY": "mock"})()
    assert code == 10
    assert "lamp.red" in errors


@pytest.mark.parametrize(("silence_us", "led"), [(2_650_000, ELECTION), (0, LEADER)])
def test_only_a_renewal_makes_the_led_blue_again_after_its_lease(silence_us, led):
    leading = LEADING._replace(election_max_us=6_000_000, silent=(), identify_us=0, needs_person="")
    tracker = LedTracker()
    tracker.connected()
    tracker.received(leading._replace(lease_us=140_000, quorum_silence_us=2_520_000), 0)
    assert tracker.led(150_000) == ELECTION
    tracker.received(leading._replace(lease_us=10_000, quorum_silence_us=silence_us), 160_000)
    assert tracker.led(160_000) == led
