"""The LED service: it receives the status of the board's node and shows it with the status LED.

The service runs in a process of its own, so that the LED turns red when the node's process dies or
hangs. `LedTracker` decides what to show, `LedProcess` is the loop, and `run` starts either the
service or the self-test, which shows all colours and patterns one after the other.
"""

import argparse
import logging
import os
import select
import signal
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

import zmq

from raftpi.config.file import Config, LedSection, load_config
from raftpi.errors import ConfigurationError, ProtocolError, RaftpiError
from raftpi.health.status_led import (
    CUT_OFF,
    CUT_OFF_TIMEOUT_COUNT,
    ELECTION,
    FOLLOWER,
    HUNG_AFTER_US,
    IDENTIFY,
    LEADER,
    LEARNER,
    MEMBER_SILENT,
    NEEDS_PERSON,
    OFFLINE,
    Color,
    LedState,
    LedStatus,
    Pattern,
    Style,
    describe,
    led_state,
    meaning,
    with_style,
)
from raftpi.led import gpio, kernel_gpio
from raftpi.led.feed import LedSubscriber
from raftpi.led.gpio import Buzzer, LedDriver
from raftpi.status import NodeStatus, unpack_status
from raftpi.system import clock
from raftpi.system.systemd import open_watchdog
from raftpi.transport.sockets import Context
from raftpi.transport.status_feed import StatusSubscriber

STATUS_SOCKET_NAME = "status.sock"
MAX_SLEEP_MS = 60_000

COLOR_US = 1_500_000
STATE_US = 3_000_000
STATES = (
    LEADER,
    MEMBER_SILENT,
    FOLLOWER,
    LEARNER,
    ELECTION,
    OFFLINE,
    CUT_OFF,
    NEEDS_PERSON,
    IDENTIFY,
)
ADVICE = (
    "A colour is missing: check its wire and resistor. Two colours are exchanged: change the GPIO "
    "numbers in [lamp]. The LED is on when it should be off, and the other way round: set common "
    "to the other value, anode or cathode."
)


def main(words: Sequence[str]) -> int:
    """Run the service with the arguments from its systemd unit: --config FILE."""
    parser = argparse.ArgumentParser(prog="python3 -m raftpi.led", allow_abbrev=False)
    parser.add_argument("--config", default="/etc/raftpi/raftpi.toml", metavar="FILE")
    return run(parser.parse_args(words).config)


def run(config_path: str, *, self_test: bool = False) -> int:
    """Run the service until a signal stops it, or the self-test. Return the exit code."""
    try:
        config = load_config(config_path)
        gpio.set_defaults(os.environ)
        return _run_self_test(config) if self_test else _run_service(config)
    except RaftpiError as error:
        print(f"raftpi: {error}", file=sys.stderr)
        return error.exit_code


class LedTracker:
    """Remembers the node's last status and returns what the LED shows.

    Times are microseconds of one monotonic clock. A status is forgotten as soon as the connection
    to the node is lost.
    """

    def __init__(self) -> None:
        """Start without a status, so the node counts as offline."""
        self._status: NodeStatus | LedStatus | None = None
        self._received_us = 0
        self._is_connected = False

    def connected(self) -> None:
        """Note that the connection to the node exists."""
        self._is_connected = True

    def disconnected(self) -> None:
        """Forget the last status: the process that sent it may have ended."""
        self._is_connected = False
        self._status = None

    def received(self, status: NodeStatus | LedStatus, now_us: int) -> None:
        """Note a new status, unless it is late and would bring back a lease that has ended."""
        old = self._status
        if old is not None and 0 < status.lease_us < old.lease_us <= now_us - self._received_us:
            # Without a renewal, the lease shrinks by exactly as much as the silence grows.
            grown_us = status.quorum_silence_us - old.quorum_silence_us
            if old.lease_us - status.lease_us == grown_us:
                return
        self._status = status
        self._received_us = now_us

    def led(self, now_us: int) -> LedState:
        """Return what the LED shows now."""
        age_us = now_us - self._received_us
        return led_state(self._status, age_us=age_us, connected=self._is_connected)

    def next_change_us(self, now_us: int) -> int | None:
        """Return when the LED changes if no further status arrives, or None if it does not."""
        status = self._status
        if status is None or not self._is_connected:
            return None
        age_us = now_us - self._received_us
        limits_us = [
            # The first two states include their limit, the last two end at it.
            HUNG_AFTER_US + 1,
            CUT_OFF_TIMEOUT_COUNT * status.election_max_us - status.quorum_silence_us + 1,
            status.identify_us,
            status.lease_us,
        ]
        later_us = [limit_us for limit_us in limits_us if limit_us > age_us]
        return self._received_us + min(later_us) if later_us else None


class LedProcess:
    """The loop that receives the status and sets the LED, until `is_stopping` is set.

    It begins with the status feed, which every daemon has, and leaves that for as long as the LED
    feed works.
    """

    def __init__(
        self,
        *,
        subscriber: StatusSubscriber,
        led_feed: LedSubscriber,
        node_id: int,
        endpoint: str,
        driver: LedDriver,
        buzzer: Buzzer,
        style: Style,
        clock_us: Callable[[], int],
        progress: Callable[[int], int | None] = lambda now_us: None,
    ) -> None:
        """`progress` is called in each turn of the loop and returns when it must be called again.

        It notifies the watchdog of systemd. `subscriber` follows the node at `endpoint`.
        """
        self._subscriber = subscriber
        self._led_feed = led_feed
        self._uses_led_feed = False
        self._node_id = node_id
        self._endpoint = endpoint
        self._driver = driver
        self._buzzer = buzzer
        self._style = style
        self._clock_us = clock_us
        self._progress = progress
        self._tracker = LedTracker()
        self._disconnect_count = 0
        self._shown: LedState | None = None
        # When the pins change next, or None while the LED is steady.
        self._pattern_due_us: int | None = None
        self.is_stopping = False

    def run(self, wake_fd: int) -> None:
        """Run the loop. A byte that can be read from `wake_fd` ends its sleep."""
        timeout_ms = 0
        while not self.is_stopping:
            if self._uses_led_feed and self._led_feed.socket is not None:
                select.select([wake_fd, self._led_feed.socket.fileno()], (), (), timeout_ms / 1000)
            else:
                zmq.select([wake_fd, *self._subscriber.pollables()], [], [], timeout_ms / 1000)
            timeout_ms = self.turn()

    def turn(self) -> int:
        """Receive what has arrived, and set the LED. Return how many milliseconds to sleep."""
        self._receive()
        now_us = self._clock_us()
        led = self._tracker.led(now_us)
        if led is not self._shown or self._pattern_due_us is not None:
            self._show(led, now_us)
        deadlines_us = [
            self._pattern_due_us,
            self._tracker.next_change_us(now_us),
            self._buzzer.update(now_us),
            self._progress(now_us),
            self._subscriber.next_renewal_us(),
        ]
        waits_us = [deadline_us - now_us for deadline_us in deadlines_us if deadline_us is not None]
        if not waits_us:
            return MAX_SLEEP_MS
        return min(MAX_SLEEP_MS, max(0, -(-min(waits_us) // 1000)))

    def leave_red(self) -> None:
        """Set the LED to red and the buzzer to silent, for the time after this process."""
        self._buzzer.silence()
        self._driver.close(OFFLINE)

    def _show(self, led: LedState, now_us: int) -> None:
        leads = (LEADER, MEMBER_SILENT)
        if led in leads and self._shown not in (None, *leads):
            self._buzzer.beep(now_us)
        self._shown = led
        self._pattern_due_us = self._driver.show(with_style(led, self._style), now_us)

    def _receive(self) -> None:
        if (status := self._led_feed.read()) is not None:
            if not self._uses_led_feed:
                self._uses_led_feed = True
                self._subscriber.follow({})
                self._tracker.connected()
            self._tracker.received(status, self._clock_us())
        elif not self._uses_led_feed:
            self._read_status_feed()
        elif self._led_feed.socket is None:
            self._uses_led_feed = False
            self._subscriber.follow({self._node_id: self._endpoint})
            self._tracker.disconnected()

    def _read_status_feed(self) -> None:
        newest = self._subscriber.read()
        # The node may have died and restarted since the last turn. Its old status is then invalid.
        disconnect_count = self._subscriber.lost_count(self._node_id)
        is_connected = self._subscriber.connected(self._node_id)
        if disconnect_count != self._disconnect_count or not is_connected:
            self._tracker.disconnected()
            self._disconnect_count = disconnect_count
        if is_connected:
            self._tracker.connected()
            if self._node_id in newest:
                self._handle(newest[self._node_id])
                self._led_feed.connect()

    def _handle(self, data: bytes) -> None:
        try:
            status = unpack_status(data)
        except ProtocolError:
            return  # without a valid status, the LED soon turns red
        self._tracker.received(status, self._clock_us())


def status_endpoint(config: Config) -> str:
    """Return the endpoint at which the board's node publishes its status.

    This is a Unix socket in the runtime directory, which systemd creates for the node. Without
    that directory it is the configured endpoint, if other machines cannot reach it; otherwise
    this raises ConfigurationError.
    """
    is_service = "NOTIFY_SOCKET" in os.environ
    if is_service or config.node.runtime.is_dir() or config.security.keys is not None:
        return f"ipc://{config.node.runtime / STATUS_SOCKET_NAME}"
    if config.me.status.startswith("ipc://") or not config.security.insecure_network:
        return config.me.status
    raise ConfigurationError(
        f"the directory {config.node.runtime} does not exist. The LED service reads the status of "
        "the node from a socket there"
    )


def _run_service(config: Config) -> int:
    logging.captureWarnings(True)
    context: Context = zmq.Context()
    endpoint = status_endpoint(config)
    subscriber = StatusSubscriber(context, {config.node.id: endpoint})
    with gpio.lgpio_directory(os.environ):
        factory = gpio.pin_factory(os.environ, config.lamp)
        # The LED has been red since the start of the process. Now gpiozero takes over the pins.
        kernel_gpio.release()
        driver = gpio.open_led(config.lamp, factory)
    process = LedProcess(
        subscriber=subscriber,
        led_feed=LedSubscriber(config.node.runtime),
        node_id=config.node.id,
        endpoint=endpoint,
        driver=driver,
        buzzer=gpio.open_buzzer(config.lamp, factory),
        style=config.lamp.style,
        clock_us=clock.now_us,
        progress=open_watchdog(os.environ, os.getpid()),
    )
    wake_read_fd, wake_write_fd = os.pipe()
    os.set_blocking(wake_write_fd, False)

    def stop(number: int, frame: object) -> None:
        process.is_stopping = True

    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, stop)
    signal.set_wakeup_fd(wake_write_fd, warn_on_full_buffer=False)
    process.run(wake_read_fd)
    process.leave_red()
    # At a normal exit, gpiozero would turn the pins into inputs, and the LED would go out.
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(0)


@dataclass(frozen=True, slots=True, kw_only=True)
class SelfTestStep:
    """What the self-test prints and shows, and for how long."""

    text: str
    led: LedState
    duration_us: int


def self_test_steps(section: LedSection, style: Style) -> list[SelfTestStep]:
    """Return the steps: each colour alone, the mixed colours, and every state of a node."""
    wires = {
        Color.RED: f"GPIO {section.red}",
        Color.GREEN: f"GPIO {section.green}",
        Color.BLUE: f"GPIO {section.blue}",
        Color.YELLOW: "red and green",
        Color.WHITE: "all three",
    }
    steps = [
        SelfTestStep(
            text=f"{color.value} ({wire})",
            led=LedState(color=color, pattern=Pattern.STEADY),
            duration_us=COLOR_US,
        )
        for color, wire in wires.items()
    ]
    for state in STATES:
        led = with_style(state, style)
        text = f"{describe(led)}: {meaning(state)}"
        steps.append(SelfTestStep(text=text, led=led, duration_us=STATE_US))
    return steps


def show_steps(
    driver: LedDriver,
    steps: list[SelfTestStep],
    *,
    report: Callable[[str], None],
    clock_us: Callable[[], int],
    sleep_us: Callable[[int], None],
) -> None:
    """Show the steps one after the other, each with its text, and at last some advice."""
    for number, step in enumerate(steps, start=1):
        report(f"{number:2}/{len(steps)}  {step.text}")
        until_us = clock_us() + step.duration_us
        while (now_us := clock_us()) < until_us:
            again_us = driver.show(step.led, now_us)
            sleep_us(min(until_us, until_us if again_us is None else again_us) - now_us)
    report(ADVICE)


def _run_self_test(config: Config) -> int:
    with gpio.lgpio_directory(os.environ):
        driver = gpio.open_led(config.lamp, gpio.pin_factory(os.environ, config.lamp))
    # Otherwise a closed terminal would leave the last colour on.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        show_steps(
            driver,
            self_test_steps(config.lamp, config.lamp.style),
            report=lambda text: print(text, flush=True),
            clock_us=clock.now_us,
            sleep_us=lambda duration_us: time.sleep(max(0, duration_us) / 1_000_000),
        )
    except KeyboardInterrupt:
        return 130
    finally:
        driver.close()
    return 0
