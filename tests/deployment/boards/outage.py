"""What must hold while a part of the household's network fails."""

import json
import shutil
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from statistics import median

from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.bench.shell import run
from tests.deployment.boards.clock import now_us
from tests.deployment.boards.household import (
    BOARDS,
    COMPUTERS,
    LAPTOP,
    MAKE_BOARDS,
    Household,
    resolves,
    wait_for_leader,
)
from tests.deployment.boards.laptop import CLONE, HOME, as_user
from tests.deployment.boards.measurements import Measurements
from tests.deployment.boards.services import is_active, journal
from tests.deployment.boards.write_record import WriteRecord
from tests.support.waiting import wait_until

SLOWER_LIMIT_MS = 1000
FIRST_COMMAND_LIMIT_MS = 15_000
# The default of `raftpi lock`. A holder that cannot renew its lock ends within this time.
LOCK_TTL_S = 10
WRITER, HOLDER = "writer.service", "holder.service"
PROGRAMS = f"{CLONE}/.venv-boards/bin"


class Outage:
    """Measures new commands on all computers. Create it while the network is healthy."""

    def __init__(self, name: str, table: Measurements) -> None:
        self._name = name
        self._table = table
        self._healthy_ms = {c: median(_put_ms(c) for _ in range(3)) for c in COMPUTERS}
        table.add(f"{name}: put before", list(self._healthy_ms.values()))

    def assert_first_puts_work(self) -> None:
        """Check the first command on each computer, after all addresses have changed."""
        wait_for_leader()
        self._judge("first put", [(c.name, _put_ms(c)) for c in COMPUTERS], FIRST_COMMAND_LIMIT_MS)

    def assert_puts_are_fast(self, for_s: float = LOCK_TTL_S) -> None:
        """Run one new command after another for this time, and compare each with a healthy one."""
        wait_for_leader()
        end_s = time.monotonic() + for_s
        slower_ms: list[tuple[str, float]] = []
        while time.monotonic() < end_s:
            slower_ms += [(c.name, _put_ms(c) - self._healthy_ms[c]) for c in COMPUTERS]
        self._judge("put is slower by", slower_ms, SLOWER_LIMIT_MS)

    def _judge(self, what: str, times_ms: list[tuple[str, float]], limit_ms: float) -> None:
        row = self._table.add(f"  {what}", [ms for _, ms in times_ms], limit=limit_ms)
        late = {place: one for place, one in enumerate(times_ms) if one[1] > limit_ms}
        assert row.is_within_limit, f"{self._name}: {what} {late}"


@contextmanager
def outage(
    name: str, table: Measurements, *, keeps_locks: bool = True, ttl_s: int = LOCK_TTL_S
) -> Iterator[Outage]:
    """Let the laptop write, and each computer hold a lock. At the end, check that none is lost."""
    prefix = f"run{now_us()}"
    with writing(table), ExitStack() as holders:
        for computer in COMPUTERS:
            holders.enter_context(_holding(computer, f"{prefix}-{computer.name}", ttl_s))
        yield Outage(name, table)
        if keeps_locks:
            lost = [journal(c, HOLDER, 5) for c in COMPUTERS if not is_active(c, HOLDER)]
            assert not lost, "".join(lost)


def assert_all_works_with_a_silent_name_server(household: Household, table: Measurements) -> None:
    """Check commands, the backup, `make boards` and `make show`."""
    with ExitStack() as silence:
        with outage("silent name server", table) as failure:
            silence.enter_context(household.lan.silent_name_server())
            assert not resolves(BOARDS[0])
            failure.assert_puts_are_fast()
            for board in BOARDS:
                backups = board.path("/var/lib/raftpi-backup")
                before = set(backups.glob("*"))
                board.run("systemctl", "start", "raftpi-backup.service")
                assert set(backups.glob("*")) - before, journal(board, "raftpi-backup.service")
            began_us = now_us()
            household.laptop.run(MAKE_BOARDS)
            table.add("  make boards again", [(now_us() - began_us) / 1e6], unit="s")
            household.laptop.assert_no_board_changed()
        # A board without its cable must lose its lock, so this comes after the check of the locks.
        household.pull_a_cable_in_the_show()


def _put_ms(computer: Board) -> float:
    command = as_user(computer, "raftpi", "put", computer.name, "on")
    began_us = now_us()
    run(command)
    return (now_us() - began_us) / 1000


@contextmanager
def _service(computer: Board, unit: str, *words: str) -> Iterator[None]:
    computer.run("systemd-run", f"--unit={unit}", "--collect", "--uid=root", *words)
    try:
        yield
    finally:
        computer.attempt("systemctl", "stop", unit)


@contextmanager
def _holding(computer: Board, lock: str, ttl_s: int) -> Iterator[None]:
    raftpi = f"{HOME}/.local/bin/raftpi" if computer is LAPTOP else "raftpi"
    work = f"touch /run/{lock}; exec sleep infinity"
    with _service(computer, HOLDER, raftpi, "lock", f"--ttl={ttl_s}", lock, "sh", "-c", work):
        wait_until(computer.path(f"/run/{lock}").exists, f"{computer.name} holds its lock")
        yield


@contextmanager
def writing(table: Measurements) -> Iterator[None]:
    """Let the laptop write. At the end, check that no confirmed write is lost."""
    # Programs run as root, so that the owner's commands do not use the addresses they store.
    settings = LAPTOP.path("/root/.config/raftpi")
    if not settings.exists():
        shutil.copytree(LAPTOP.path(f"{HOME}/.config/raftpi"), settings)
    prefix = f"run{now_us()}"
    path = LAPTOP.path(f"/root/{prefix}")
    path.touch()

    def read() -> WriteRecord:
        return WriteRecord(path.read_text().splitlines(keepends=True))

    def wait_for_a_write() -> None:
        from_us = now_us()
        wait_until(lambda: read().acknowledged_after(from_us), "the writer goes on")

    writer = [f"{PROGRAMS}/python", "-B", "-m", "tests.deployment.boards.writer"]
    options = [f"--prefix={prefix}", f"--out=/root/{prefix}", "--pause-ms=50"]
    with _service(LAPTOP, WRITER, f"--working-directory={CLONE}", *writer, *options):
        wait_for_a_write()
        yield
        wait_for_a_write()
    record = read()
    gap = record.longest_gap(0, now_us())
    assert gap is not None
    table.add("  longest gap of the writer", [gap.length_us / 1000])
    listed = json.loads(run(as_user(LAPTOP, "raftpi", "list", f"{prefix}/", "--json")))
    found = {entry["key"]: entry["value"] for entry in listed["entries"]}
    assert (record.lost(found), record.unexpected(found), record.reordered()) == ([], [], [])
