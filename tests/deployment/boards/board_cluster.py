"""A cluster on three virtual boards, and what the tests do with it and measure."""

from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from tests.deployment.boards.background import running
from tests.deployment.boards.bench import network
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.clock import now_us
from tests.deployment.boards.cpu_weight import raise_weight
from tests.deployment.boards.deployment import RECORD, STRIP_BOARD, STRIP_DEVICE, Deployment
from tests.deployment.boards.led_history import BLUE, GREEN, LedHistory
from tests.deployment.boards.measurements import Measurements
from tests.deployment.boards.services import DAEMON, LED_SERVICE
from tests.deployment.boards.status_polls import StatusPoll, read_polls
from tests.deployment.boards.writer_run import WriterRun
from tests.support.waiting import WaitTimeout, wait_until
from tests.unit.strip.pipe_strip import PipeStrip

HEALTHY_LIMIT_S = 40
# Only the end of the growing file is read, because the tests wait for new polls.
TAIL_BYTES = 200_000


class BoardCluster:
    """The boards, the deployment, a program that polls all statuses, and the table of measurements.

    `restore` repairs the cluster after a test, in whatever state it was left.
    """

    def __init__(self, bench: Bench, deployment: Deployment, directory: Path) -> None:
        self.bench = bench
        self.deployment = deployment
        self.table = Measurements()
        self._directory = directory
        self._polls_file = directory / "polls"
        self._run_count = 0

    # --- boards ---

    def board(self, number: int) -> Board:
        """Return board `number`."""
        return Board(number)

    def restore(self) -> int:
        """Connect all cables and start all boards and services. Return the leader's number."""
        for board in self.bench.boards():
            if not network.is_plugged(board.number):
                network.plug(board.number)
        self.bench.power(self.bench.boards())
        for board in self.bench.boards():
            board.run("systemctl", "start", DAEMON, LED_SERVICE)
        return self.wait_until_healthy()

    def wait_until_healthy(self) -> int:
        """Wait until all nodes follow one leader and the LEDs show that.

        Return the leader's number. Raises WaitTimeout.
        """
        numbers = self.bench.numbers()
        found: list[int] = []

        def is_healthy() -> bool:
            last = self.last_poll()
            if last is None or not last.is_healthy(len(numbers)):
                return False
            found[:] = [last.leader()]
            wanted = {n: BLUE if n == last.leader() else GREEN for n in numbers}
            return all(self.led(n).shows(what, now_us()) for n, what in wanted.items())

        try:
            wait_until(
                is_healthy, "one board is the leader and all others follow it", HEALTHY_LIMIT_S
            )
        except WaitTimeout as late:
            leds = {n: self.led(n).pattern_at(now_us()) for n in numbers}
            raise WaitTimeout(f"{late}; LEDs: {leds}; last poll: {self.last_poll()}") from late
        return found[0]

    def followers(self, leader: int) -> list[int]:
        """Return the numbers of the other boards."""
        return [number for number in self.bench.numbers() if number != leader]

    # --- LEDs ---

    def led(self, number: int) -> LedHistory:
        """Return what the LED of a board has shown until now."""
        with self.board(number).path(RECORD).open() as record:
            # A power cut may leave zeros in the place of the last lines.
            return LedHistory(line.rpartition("\0")[2] for line in record)

    def wait_for_led(self, number: int, what: str, timeout_s: float) -> LedHistory:
        """Wait until an LED shows a pattern, and return its history. Raises WaitTimeout."""
        found: list[LedHistory] = []

        def shows() -> bool:
            found[:] = [self.led(number)]
            return found[0].shows(what, now_us())

        try:
            wait_until(shows, f"the LED of pi{number} shows {what}", timeout_s)
        except WaitTimeout as late:
            raise WaitTimeout(f"{late}; it shows {found[0].pattern_at(now_us())}") from late
        return found[0]

    # --- the strip ---

    @contextmanager
    def strip(self) -> Iterator[PipeStrip]:
        """Read the frames of the strip. At the end, check that none had two blue pixels."""
        with closing(PipeStrip(self.board(STRIP_BOARD).path(STRIP_DEVICE))) as strip:
            yield strip
        assert strip.most_blue_pixels() <= 1

    def strip_colors(self, leader: int, pulled: int = 0) -> str:
        """Return a pattern for the frames with this leader, while one board may have no cable."""
        colors = dict.fromkeys(self.bench.numbers(), "green") | {leader: "blue"}
        if pulled == STRIP_BOARD:
            # Its own pixel blinks yellow, and later red.
            colors = dict.fromkeys(colors, "red") | {pulled: "(yellow|red|dark)"}
        elif pulled:
            colors[pulled] = "red"
        return " ".join(colors.values())

    # --- statuses ---

    def polls(self) -> list[StatusPoll]:
        """Return the latest status polls, oldest first."""
        with self._polls_file.open("rb") as file:
            size_bytes = file.seek(0, 2)
            file.seek(max(0, size_bytes - TAIL_BYTES))
            lines = file.read().decode().splitlines(keepends=True)
        return read_polls(lines[1:] if size_bytes > TAIL_BYTES else lines)

    def last_poll(self) -> StatusPoll | None:
        """Return the latest status poll, or None before the first one."""
        polls = self.polls()
        return polls[-1] if polls else None

    def wait_for(
        self, condition: Callable[[StatusPoll], bool], what: str, timeout_s: float
    ) -> StatusPoll:
        """Wait for a poll that starts from now on and fulfils `condition`. Raises WaitTimeout."""
        from_us = now_us()
        found: list[StatusPoll] = []

        def holds() -> bool:
            found[:] = [s for s in self.polls() if s.asked_us >= from_us and condition(s)][:1]
            return bool(found)

        try:
            wait_until(holds, what, timeout_s)
        except WaitTimeout as late:
            raise WaitTimeout(f"{late}; last poll: {self.last_poll()}") from late
        return found[0]

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Poll the statuses of all nodes in the background. `polls` returns them."""
        self._polls_file.touch()
        words = ["--key", str(self.deployment.key), "--out", str(self._polls_file)]
        command = self.deployment.python_command("tests.deployment.boards.status_poller", words)
        with running(command, self._directory / "poller.log"):
            yield

    # --- writes ---

    @contextmanager
    def writing(self, thread_count: int = 1, pause_ms: float = 5) -> Iterator[WriterRun]:
        """Write in the background, with a pause after each write of a thread.

        At the end, wait for the writes in progress.
        """
        self._run_count += 1
        prefix = f"run{self._run_count}"
        writing = WriterRun(self.deployment, prefix, self._directory / f"writes.{prefix}")
        command = writing.command(thread_count, pause_ms)
        with running(command, self._directory / "writer.log", own_session=True) as pid:
            # It stands for a program on a computer of its own, which does not wait behind Ansible.
            raise_weight(pid)
            writing.wait_for_progress()
            yield writing
