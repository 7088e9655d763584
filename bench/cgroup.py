"""Limit processor time with control groups, version 1 or 2. This needs root."""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

ROOT = Path("/sys/fs/cgroup")
# The shortest quota that the kernel allows, so this is nearest to a slow processor.
QUOTA_US = 1000


@contextmanager
def slow_processors(pids: Sequence[int], share: float) -> Iterator[None]:
    """Limit each process to this share of one core. A share of 1 is no limit."""
    is_version_1 = (ROOT / "cpu").is_dir()
    parent, period_us = ROOT / "cpu" if is_version_1 else ROOT, round(QUOTA_US / share)
    with ExitStack() as stack:
        for pid in pids if share < 1 else ():
            group = parent / f"raftpi-bench-{pid}"
            group.mkdir()
            stack.callback(_remove, group)
            if is_version_1:
                (group / "cpu.cfs_period_us").write_text(str(period_us))
                (group / "cpu.cfs_quota_us").write_text(str(QUOTA_US))
            else:
                (group / "cpu.max").write_text(f"{QUOTA_US} {period_us}")
            (group / "cgroup.procs").write_text(str(pid))
        yield


def _remove(group: Path) -> None:
    for pid in (group / "cgroup.procs").read_text().split():
        (group.parent / "cgroup.procs").write_text(pid)
    group.rmdir()
