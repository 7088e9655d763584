"""If the disk is full, entries are refused before they are written, and accepted again later."""

from collections.abc import Sequence
from random import Random

import pytest

from raftpi.errors import NoSpace, StorageFailure
from raftpi.raft.ready import Batch
from raftpi.storage.store import NodeStorage
from raftpi.storage.wal_writer import RESERVED_SECTORS
from raftpi.verification.sim.disk import PowerCut, Tearing, VirtualDisk
from raftpi.verification.sim.virtual_time import SeededRandom
from tests.unit.storage.memory_disk import MemoryDisk
from tests.unit.storage.script import (
    NAME,
    NODE_ID,
    REPLICA_ID,
    batch,
    bootstrap_entry,
    command,
    do_all_maintenance,
)
from tests.unit.storage.snapshot_script import (
    OWN,
    RECEIVED,
    Account,
    Step,
    Take,
    meta,
    noting,
    past_of,
    write,
)

DIRECTORY = "/data/node"
RESERVE = f"{DIRECTORY}/snapshots/reserve"
RESERVE_BYTES = 40_000
SEGMENT_BYTES = 64 * 1024


def open_store(disk: VirtualDisk | MemoryDisk, segment_bytes: int = SEGMENT_BYTES) -> NodeStorage:
    return NodeStorage.open(
        disk=disk,
        directory=DIRECTORY,
        node_id=NODE_ID,
        name=NAME,
        mint_replica_id=lambda: REPLICA_ID,
        segment_bytes=segment_bytes,
        reserve_bytes=RESERVE_BYTES,
    )


def begun(disk: VirtualDisk, segment_bytes: int = SEGMENT_BYTES) -> NodeStorage:
    store = open_store(disk, segment_bytes)
    store.append((batch(bootstrap_entry(), term=1),))
    do_all_maintenance(store)
    return store


def fill(store: NodeStorage, first: int = 2, term: int = 1) -> int:
    """Append until there is no space. Return the index of the last entry."""
    index = first
    with pytest.raises(NoSpace):
        while True:
            store.append((batch(command(index, term, b"x" * 700)),))
            do_all_maintenance(store)
            index += 1
    return index - 1


def full(disk: VirtualDisk, free_bytes: int = 0) -> None:
    disk.capacity_bytes = disk.used_bytes + free_bytes


def test_entries_are_refused_but_terms_and_votes_are_not() -> None:
    disk = VirtualDisk()
    store = begun(disk)
    full(disk)
    last = fill(store)
    assert store.out_of_space is not None
    assert store.out_of_space.accepts_votes
    assert store.out_of_space.free_bytes == 0
    for term in range(2, 10):
        store.append((batch(term=term, vote=REPLICA_ID),))
    with pytest.raises(NoSpace):
        store.append((batch(command(last + 1, 9)),))
    store.close()
    disk.kill()
    again = open_store(disk).recovered
    assert again.entries[-1].index == last
    assert again.hard_state.term == 9


def test_if_the_reserved_space_is_used_up_too_this_is_reported() -> None:
    disk = VirtualDisk()
    store = begun(disk, 8 << 20)
    full(disk)
    last = fill(store)
    written = 0
    with pytest.raises(NoSpace):
        for term in range(2, 2 * RESERVED_SECTORS):
            store.append((batch(term=term),))
            written += 1
    assert written >= RESERVED_SECTORS
    assert store.out_of_space is not None
    assert not store.out_of_space.accepts_votes
    disk.capacity_bytes = None
    store.look_for_space()
    do_all_maintenance(store)
    assert store.out_of_space is None
    store.append((batch(command(last + 1, 1), term=1000),))


def test_looking_for_space_writes_nothing_until_there_is_enough() -> None:
    disk = VirtualDisk()
    store = begun(disk)
    full(disk)
    last = fill(store)
    shortage = store.out_of_space
    assert shortage is not None
    before = disk.effect_count
    full(disk, shortage.wanted_bytes - 1)
    for _ in range(10):
        store.look_for_space()
        do_all_maintenance(store)
    assert store.out_of_space is not None
    assert disk.effect_count == before
    full(disk, shortage.wanted_bytes)
    store.look_for_space()
    do_all_maintenance(store)
    assert store.out_of_space is None
    store.append((batch(command(last + 1, 1, b"x" * 700)),))
    store.close()
    disk.kill()
    assert open_store(disk).recovered.entries[-1].index == last + 1


def test_a_full_disk_is_noticed_before_the_space_is_needed() -> None:
    disk = VirtualDisk()
    store = begun(disk)
    full(disk)
    index = 2
    while store.out_of_space is None:
        store.append((batch(command(index, 1)),))
        do_all_maintenance(store)
        index += 1
    # Batches that were already on their way still find space.
    for late in range(index, index + 4):
        store.append((batch(command(late, 1)),))


def test_a_snapshot_uses_the_reserve_and_an_old_snapshot_becomes_the_next_one() -> None:
    disk = VirtualDisk()
    store = begun(disk, 4096)
    for index in range(2, 40):
        store.append((batch(command(index, 1, b"x" * 700)),))
        do_all_maintenance(store)
    for index in (10, 20):
        write(store, Take(meta(index, 1), size_bytes=20_000))
        store.append((noting(meta(index, 1)),))
        do_all_maintenance(store)
    full(disk)
    for index in (25, 30, 35):
        write(store, Take(meta(index, 1), size_bytes=20_000))
        store.append((noting(meta(index, 1)),))
        while store.maintenance_is_due:
            store.do_maintenance()
            full(disk)  # another program uses the freed space at once
        assert store.snapshots()[0] == meta(index, 1)
        assert disk.exists(RESERVE)
    store.close()
    disk.kill()
    again = open_store(disk, 4096)
    assert again.recovered.snapshot == meta(35, 1)
    assert again.recovered.entries[-1].index == 39


def test_a_snapshot_in_the_reserve_is_like_any_other() -> None:
    disk = VirtualDisk()
    store = begun(disk)
    full(disk, 3_000)
    write(store, Take(meta(1, 1), size_bytes=20_000))
    assert not disk.exists(RESERVE)
    store.append((noting(meta(1, 1)),))
    store.close()
    disk.crash(SeededRandom("power"), Tearing.SECTORS)
    recovered = open_store(disk).recovered
    assert recovered.snapshot == meta(1, 1)
    assert recovered.notes == ()


def test_a_snapshot_that_is_too_large_for_the_reserve_is_discarded() -> None:
    disk = VirtualDisk()
    store = begun(disk)
    full(disk, 10_000)
    file = store.begin_snapshot(meta(1, 1), received=False)
    with pytest.raises(NoSpace):
        for _ in range(100):
            file.write(b"s" * 20_000)
    file.discard()
    assert disk.list(f"{DIRECTORY}/snapshots") == ["reserve"]
    full(disk)
    write(store, Take(meta(1, 1), size_bytes=20_000))
    store.append((noting(meta(1, 1)),))


def test_the_reserve_grows_with_the_newest_snapshot() -> None:
    disk = VirtualDisk()
    store = begun(disk)
    write(store, Take(meta(1, 1), size_bytes=200_000))
    store.append((noting(meta(1, 1)),))
    do_all_maintenance(store)
    assert len(disk.read(RESERVE)) >= 200_000
    store.close()
    disk.kill()
    store = open_store(disk)
    assert not store.maintenance_is_due


def test_a_start_without_space_for_a_segment_continues_in_the_last_one() -> None:
    for cuts_power in (False, True):
        disk = VirtualDisk()
        store = begun(disk)
        full(disk)
        last = fill(store)
        used_bytes = disk.used_bytes
        for term in range(2, 6):
            store.append((batch(term=term, vote=REPLICA_ID),))
            store.close()
            if cuts_power:
                disk.crash(SeededRandom(f"{term}"), Tearing.SECTORS)
                full(disk)
            disk.kill()
            store = open_store(disk)
            assert store.out_of_space is not None
            assert store.recovered.hard_state.term == term
            assert store.recovered.entries[-1].index == last
        assert disk.used_bytes <= used_bytes
        disk.capacity_bytes = None
        store.look_for_space()
        do_all_maintenance(store)
        store.append((batch(command(last + 1, 5)),))


@pytest.mark.parametrize("restarts", [False, True])
def test_the_log_never_begins_at_a_segment_that_could_not_be_created(
    restarts: bool,
) -> None:
    disk = VirtualDisk()
    store = begun(disk, 16 * 1024)
    full(disk)
    index = 2
    while (
        store.out_of_space is None
    ):  # there is no space for the next segment, but some in this one
        store.append((batch(command(index, 1)),))
        do_all_maintenance(store)
        index += 1
    if restarts:
        store.close()
        disk.kill()
        store = open_store(disk, 16 * 1024)
    store.append((batch(command(index, 1)),))
    disk.capacity_bytes = None
    store.look_for_space()
    for later in range(index + 1, index + 60):
        store.append((batch(command(later, 1)),))
        do_all_maintenance(store)
    # The log begins at the older one, and must reach back to it.
    for last in (index - 1, index + 40):
        write(store, Take(meta(last, 1)))
        store.append((noting(meta(last, 1)),))
        do_all_maintenance(store)
    store.close()
    disk.kill()
    disk.flip_bits(f"{DIRECTORY}/snapshots/{index + 40:016d}.snap", 100, 1)
    again = open_store(disk, 16 * 1024).recovered
    assert again.snapshot == meta(index - 1, 1)
    assert again.first_index == index
    assert again.entries[-1].index == index + 59


def test_a_torn_batch_is_removed_on_a_full_disk_too() -> None:
    for seed in range(60):
        disk = VirtualDisk()
        chance = SeededRandom(f"torn {seed}")
        store = begun(disk)
        store.append((batch(command(2, 1)),))
        full(disk)
        disk.cut_after(chance.below(2))
        with pytest.raises(PowerCut):
            store.append((batch(command(3, 1, b"y" * 5000), term=2),))
        disk.crash(chance, Tearing.SECTORS)
        full(disk)
        store = open_store(disk)
        last = store.recovered.entries[-1].index
        assert last in (2, 3)
        store.append((batch(command(last + 1, 2, b"z" * 600), term=3),))
        store.close()
        disk.kill()
        assert open_store(disk).recovered.entries[-1].command.startswith(b"z" * 600)


def test_a_new_directory_without_space_for_the_reserve_is_refused() -> None:
    disk = VirtualDisk()
    disk.capacity_bytes = RESERVE_BYTES // 2
    with pytest.raises(NoSpace):
        open_store(disk)


# --- A full disk at every effect ---


class Fault:
    """Makes the disk full once, at the effect with this number, if that effect needs space."""

    def __init__(self, disk: MemoryDisk, number: int) -> None:
        self.has_struck = False
        self.operation = ""
        self._disk = disk
        self._number = number
        disk.before_effect = self.strike

    def strike(self, operation: str, path: str) -> None:
        if self.has_struck or len(self._disk.effects) < self._number:
            return
        self.has_struck = True
        self.operation = operation
        if operation not in ("remove", "sync_directory", "truncate"):
            raise NoSpace(f"cannot {operation} {path}: full")


def persist(store: NodeStorage, step: Sequence[Batch]) -> None:
    """Append until it succeeds, as a node does."""
    for _ in range(3):
        try:
            store.append(step)
        except NoSpace:
            assert store.out_of_space is not None
            store.look_for_space()
            do_all_maintenance(store)
        else:
            return
    raise AssertionError("it does not go on")


def take(store: NodeStorage, step: Take) -> None:
    for _ in range(3):
        try:
            write(store, step)
        except NoSpace as error:
            store.report_no_space(error)
            store.look_for_space()
            do_all_maintenance(store)
        else:
            return
    raise AssertionError("it does not go on")


def live(disk: MemoryDisk, steps: tuple[Step, ...], number: int, account: Account) -> bool:
    """Apply all steps with a full disk at effect `number`. Return whether there are so many."""
    store = open_store(disk, 4096)
    fault = Fault(disk, number + len(disk.effects))
    try:
        for step in steps:
            if isinstance(step, Take):
                take(store, step)
            elif step is not None:
                account.attempted = account.promised.after(step)
                persist(store, step)
                account.promised = account.attempted
                do_all_maintenance(store)
    except StorageFailure:
        # The space was allocated already, so this is an error: the node ends, and is started again.
        assert fault.operation in ("write", "sync", "rename")
    store.close()
    return fault.has_struck


@pytest.mark.parametrize("steps", [OWN, RECEIVED], ids=["own", "received"])
@pytest.mark.slow
def test_a_full_disk_at_any_effect_loses_nothing(steps: tuple[Step, ...]) -> None:
    number = 0
    has_struck = True
    while has_struck:
        disk, account = MemoryDisk(), Account()
        has_struck = live(disk, steps, number, account)
        after_power = disk.crash(Random(number), 0.5)
        for survivor in (disk.killed(), after_power):
            found = past_of(open_store(survivor, 4096))
            assert found in (account.promised, account.attempted), f"effect {number}"
        number += 1
    assert number > 100
