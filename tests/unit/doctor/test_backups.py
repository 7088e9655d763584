"""`raftpi doctor` says if this cluster has no recent backup, and names files of other ones."""

from pathlib import Path

import pytest

from raftpi.doctor.backups import check_backups
from raftpi.doctor.finding import Severity
from raftpi.system.mounts import Medium
from tests.unit.recovery.saved_copies import CLUSTER, DAY_S, save_copy

NOW_S = 1_800_000_000


@pytest.fixture(autouse=True)
def _on_a_disk(monkeypatch):
    """The temporary directory may be in memory."""
    monkeypatch.setattr("raftpi.doctor.backups.medium_of", lambda _: Medium.DISK)


@pytest.mark.parametrize(
    ("copies", "severity", "text"),
    [
        ([(1, CLUSTER), (9, CLUSTER)], Severity.OK, "is 24 h old"),
        ([(3, CLUSTER), (-9, CLUSTER)], Severity.ADVICE, "is 3 days old"),
        ([(-9, CLUSTER)], Severity.ADVICE, "dates in the future"),
        ([(0, 6)], Severity.ADVICE, "no copy of this cluster"),
        ([(1, CLUSTER), (2, 6), (3, 6)], Severity.ADVICE, "files not of this cluster: 2"),
    ],
)
def test_the_copies_are_judged(tmp_path: Path, copies, severity: Severity, text: str) -> None:
    for age_days, cluster_id in copies:
        save_copy(tmp_path, NOW_S - age_days * DAY_S, cluster_id=cluster_id)
    result = check_backups(tmp_path, CLUSTER, NOW_S)
    assert result.severity is severity
    assert text in result.text


def test_without_a_directory_or_a_cluster_nothing_is_ok(tmp_path: Path) -> None:
    assert check_backups(tmp_path / "none", CLUSTER, NOW_S).severity is Severity.ADVICE
    assert check_backups(tmp_path, 0, NOW_S).severity is Severity.UNKNOWN


def test_a_new_copy_in_memory_is_not_ok(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr("raftpi.doctor.backups.medium_of", lambda _: Medium.MEMORY)
    save_copy(tmp_path, NOW_S)
    result = check_backups(tmp_path, CLUSTER, NOW_S)
    assert (result.severity, "is in memory" in result.text) == (Severity.ADVICE, True)
