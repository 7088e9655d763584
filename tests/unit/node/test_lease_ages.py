"""The checkpoints of `LeaseAges`, and their file. The simulator's test_long_ttl.py has clusters."""

from dataclasses import replace
from types import SimpleNamespace

from raftpi.node.lease_ages import LeaseAges
from raftpi.raft.log import LogEntry
from raftpi.storage.ages_file import StoredAges, read_ages, write_ages
from raftpi.storage.directory import DataDirectory, Identity, replace_file
from raftpi.verification.sim.disk import VirtualDisk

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
