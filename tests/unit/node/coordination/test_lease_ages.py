"""The checkpoints of `LeaseAges`, and their file. test_long_ttl.py checks when keys end."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftpi.command import Put
from raftpi.coordination import EndLease, Transaction
from raftpi.node.coordination.lease_ages import ANNOUNCEMENT, LeaseAges
from raftpi.node.disk.disk_jobs import DiskJobRunner
from raftpi.node.interfaces import FinishSnapshot, StoreAges
from raftpi.raft.events import DiskCapacity, WriteRefused
from raftpi.raft.log import EntryKind, LogEntry
from raftpi.storage.ages_file import StoredAges, read_ages, write_ages
from raftpi.storage.directory import DataDirectory, Identity, replace_file
from raftpi.verification.sim.disk import VirtualDisk
from tests.unit.node.cluster import followers
from tests.unit.node.coordination.cluster import Session, new_cluster, renew

LOG = SimpleNamespace(snapshot_index=0, snapshot_term=0, term_at=lambda index: 1)
STORED = StoredAges(9, 1, True, False, [(5, 1, 1_000)], {4: 1})


def grant(ages, lease, now_us, term=1):
    ages.applied(LogEntry(index=lease, term=term), SimpleNamespace(newest_long_lease=lease), now_us)


def test_few_checkpoints_give_every_age_within_a_hundredth_and_none_too_high():
    ages, count, step_us = LeaseAges(None, LOG, 0), 10_000, 3_000_000_000
    for lease in range(1, count):
        grant(ages, lease, lease * step_us)
    for lease in range(1, count):
        assert 0 <= ages.counted_from_us(lease) - lease * step_us <= (count - lease) * step_us / 100
    assert len(ages.take_job(count * step_us)[0].ages.checkpoints) < 1_200


def test_stored_ages_do_not_apply_to_other_entries_with_the_same_indexes():
    ages = LeaseAges(STORED, LOG, 0)
    grant(ages, 3, 10)
    assert ages.counted_from_us(3) == -1_000
    grant(ages, 5, 20, term=2)
    assert ages.counted_from_us(5) == 20


def test_a_damaged_or_foreign_file_counts_as_missing():
    disk = VirtualDisk()
    directory = DataDirectory(disk, "/data")
    directory.make()
    owner = Identity(replica_id=1, node_id=1, name="pi1", cluster_id=2)
    write_ages(disk, directory, owner, STORED)
    assert read_ages(disk, directory, owner) == STORED
    assert directory.names_to_set_aside() == ["lease-ages"]
    assert not directory.unknown_files_at_top()
    for other in (replace(owner, replica_id=3), replace(owner, cluster_id=3)):
        assert read_ages(disk, directory, other) is None
    data = disk.read(directory.ages_path)
    for at, byte in enumerate(data):
        for damaged in (data[:at], data[:at] + bytes([byte ^ 1]) + data[at + 1 :]):
            replace_file(disk, directory, directory.ages_path, damaged)
            assert read_ages(disk, directory, owner) is None


@pytest.mark.parametrize(
    ("is_announced", "has_gap", "from_us"),
    [(True, False, 10), (True, True, 30), (False, False, 30)],
)
def test_a_node_remembers_after_a_restart_that_it_may_have_missed_renewals(
    is_announced, has_gap, from_us
):
    ages = LeaseAges(None, LOG, 0)
    if has_gap:
        ages.skip_to(4, 1)
    grant(ages, 5, 10)
    if is_announced:
        entry = LogEntry(index=6, term=1, kind=EntryKind.EXTENDED, command=ANNOUNCEMENT)
        ages.applied(entry, SimpleNamespace(newest_long_lease=5, is_long_lease=bool), 10)
    restarted = LeaseAges(ages.take_job(20)[0].ages, LOG, 20)
    grant(restarted, 7, 30, term=2)
    assert restarted.counted_from_us(5) == from_us


@pytest.fixture
def session():
    return Session(new_cluster(1))


def put_for_a_day(session):
    put = Put(b"code %d" % session.sequence, b"1234")
    lease = session.run(Transaction(operations=(put,), ttl_ms=86_400_000)).revision
    session.cluster.run_for_us(200_000)
    return lease


def ages_at_stop(cluster, node_id):
    board = cluster.boards[node_id]
    return [job.ages for job in board.node.last_jobs(board.local_us())]


def test_the_renewal_of_a_lease_that_has_ended_is_not_stored(session):
    cluster, kept, ended = session.cluster, put_for_a_day(session), put_for_a_day(session)
    renew(cluster, kept)
    renew(cluster, ended)
    session.run(EndLease(lease=ended))
    [ages] = ages_at_stop(cluster, cluster.leader())
    assert list(ages.renewal_terms) == [kept]


def test_the_announcement_is_repeated_for_a_new_lease_after_the_interval(session, monkeypatch):
    monkeypatch.setattr("raftpi.node.coordination.leases.STORE_INTERVAL_US", 1_000_000)
    cluster = session.cluster
    log = cluster.node(cluster.leader()).raft.state.log
    first = put_for_a_day(session)
    assert put_for_a_day(session) == first + 2 == log.last_index
    cluster.run_for_us(2_500_000)
    assert [one.command for one in log.between(first + 3, log.last_index)] == [ANNOUNCEMENT]


def test_the_ages_are_stored_before_a_snapshot_makes_the_old_ones_useless(session, monkeypatch):
    cluster, kinds, run = session.cluster, [], DiskJobRunner.run
    monkeypatch.setattr(DiskJobRunner, "run", lambda *x: kinds.append(type(x[1])) or run(*x))
    put_for_a_day(session)
    cluster.node(1)._snapshots.request_own(True)
    assert cluster.run_until(lambda: FinishSnapshot in kinds)
    assert StoreAges in kinds[: kinds.index(FinishSnapshot)]


def test_a_stop_keeps_the_old_file_if_the_disk_has_refused_applied_entries(session):
    cluster = session.cluster
    put_for_a_day(session)
    board = cluster.boards[full := followers(cluster, cluster.leader())[0]]
    board.device.stalled_until_us = cluster.now_us + 10_000_000
    lease = put_for_a_day(session)
    put_for_a_day(session)
    assert ages_at_stop(cluster, full)[0].last_index >= lease
    board.node._driver.step(WriteRefused(DiskCapacity.NONE), board.local_us())
    assert ages_at_stop(cluster, full) == []
