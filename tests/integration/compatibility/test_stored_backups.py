"""The nightly backups of a release are kept, deleted and restored by the rules of the manual."""

from pathlib import Path

import pytest

from tests.integration.compatibility.stored import (
    check_keys,
    client_of_nodes,
    own,
    run_check,
    start,
)
from tests.integration.compatibility.user import command, same


def stored_times() -> list[str]:
    return sorted(path.name[7:20] for path in Path("backups").glob("raftpi-2025*"))


def backups() -> None:
    """`keep = 3` leaves the three newest, and the last of three days. `--keep` counts no days."""
    for node_id in (1, 2, 3):
        start("node", *own(node_id))
    with client_of_nodes() as client:
        check_keys(client)
    command("backup", *own(1))
    same(stored_times(), ["20251111T0005", "20251112T0800", "20251112T1200"])
    command("restore", "backups/raftpi-20251111T000500Z.jsonl.gz", "--prefix", "day")
    same(command("get", "day"), "20251111T000500")
    command("backup", "backups", "--keep", "3")
    same(stored_times(), ["20251112T1200"])


@pytest.mark.slow
def test_stored_backups_count_for_keep_and_can_be_restored(tmp_path: Path) -> None:
    run_check(backups, "3bf2fe03/tasks", tmp_path)
