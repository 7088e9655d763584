"""After a change by the owner, let each service of this board show whether it works."""

from collections.abc import Sequence
from functools import partial

from raftpi.config.file import Config
from raftpi.one_board.entries import Entry
from raftpi.one_board.record_file import read_record, record_path
from raftpi.one_board.rules.timing import longest_start_s
from raftpi.one_board.systemd.unit_files import Units
from raftpi.one_board.systemd.unit_state import properties
from raftpi.system import clock
from raftpi.system.systemctl import systemctl
from raftpi.system.waiting import wait_until

POLL_S = 0.1
# Besides the time to start: for a move, the checks that fail, and the stop.
FURTHER_S = 30.0


def retry_and_wait(entries: Sequence[Entry], config: Config) -> None:
    """End the pauses, and wait until each holder knows more. Raises OSError.

    What has failed is then in the holders' records, which the regular check reads.
    """
    services = [
        entry for entry in entries if read_record(record_path(config, entry.name)) is not None
    ]
    if not services:
        return
    began_us = clock.now_us()
    holders = [Units(entry.name).holder for entry in services]
    systemctl("reload", *holders, may_fail=True)
    for entry in services:
        waited_s = (clock.now_us() - began_us) / 1e6
        left_s = longest_start_s(entry) + FURTHER_S - waited_s
        wait_until(partial(_is_settled, config, entry, began_us), left_s, POLL_S)


def results(entries: Sequence[Entry], config: Config) -> list[str]:
    """Return what each holder of a service does, and what it has found. Raises RaftpiError."""
    lines = []
    for entry in entries:
        record = read_record(record_path(config, entry.name))
        if record is None:
            continue
        (status,) = properties(Units(entry.name).holder, "StatusText")
        lines.append(f"{entry.name} {status}")
        now_us = clock.now_us()
        lines += [finding.reason for finding in record.findings if now_us < finding.until_us]
    return lines


def _is_settled(config: Config, entry: Entry, began_us: int) -> bool:
    record = read_record(record_path(config, entry.name))
    if record is None:
        return True
    return record.retried_us >= began_us and record.settled_us <= clock.now_us()
