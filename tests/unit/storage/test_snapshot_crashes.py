"""Power cuts, kills and errors at every effect of histories with snapshots, and in recovery."""

from functools import cache
from random import Random

import pytest

from raftpi.errors import StorageFailure
from raftpi.raft.ready import Batch
from tests.support.soak import soak_except, soak_size
from tests.unit.storage.memory_disk import MemoryDisk, PowerCut
from tests.unit.storage.script import batch, bootstrap_entry, command
from tests.unit.storage.snapshot_script import (
    LIVES,
    Account,
    Past,
    Take,
    live,
    meta,
    noting,
    open_store,
    past_of,
    write,
)

KEEPS = (0.0, 0.3, 0.5, 0.8, 1.0)
few_or_many = pytest.mark.parametrize(
    "keeps",
    [
        pytest.param((0.0, 0.6), id="few"),
        pytest.param(soak_size((0.3, 0.8, 1.0), full=KEEPS * 2), id="many", marks=pytest.mark.soak),
    ],
)
lives = pytest.mark.parametrize("life", sorted(LIVES))
some_lives = pytest.mark.parametrize("life", soak_except(["received"], sorted(LIVES)))


@cache
def effects_of(life: str) -> int:
    disk = MemoryDisk()
    live(disk, Account(), LIVES[life])
    return len(disk.effects)


def cut_after(life: str, count: int) -> tuple[MemoryDisk, Account]:
    disk = MemoryDisk()
    account = Account()
    disk.cut_after(count)
    with pytest.raises(PowerCut):
        live(disk, account, LIVES[life])
    return disk, account


def more_for(past: Past) -> tuple[Batch, ...]:
    """Return batches that can be appended next."""
    if not past.last_index:
        return (batch(bootstrap_entry()),)
    return (batch(command(past.last_index + 1, past.hard_state.term)),)


def goes_on(disk: MemoryDisk, past: Past) -> None:
    """Check that the directory opens with this state twice, and can be appended to."""
    open_store(disk).close()
    store = open_store(disk)
    assert past_of(store) == past
    more = more_for(past)
    store.append(more)
    past = past.after(more)
    last = past.entries[-1]
    newer = meta(last.index, last.term)
    write(store, Take(newer))
    store.append((noting(newer),))
    after = disk.crash(Random(0), 0.0)
    assert past_of(open_store(after)) == past.after((noting(newer),))


@pytest.mark.slow
@few_or_many
@lives
def test_after_a_power_cut_at_any_effect_the_acknowledged_state_is_recovered(
    life: str, keeps: tuple[float, ...]
) -> None:
    for count in range(effects_of(life)):
        disk, account = cut_after(life, count)
        for seed, keep in enumerate(keeps):
            after = disk.crash(Random(count * 100 + seed), keep)
            past = past_of(open_store(after))
            assert past in (account.promised, account.attempted), (count, seed)
            # What `open` has returned is durable, so this power cut changes nothing.
            goes_on(after.crash(Random(seed), 0.0), past)


@pytest.mark.slow
@few_or_many
@some_lives
def test_what_a_start_after_a_kill_recovers_survives_a_power_cut(
    life: str, keeps: tuple[float, ...]
) -> None:
    for count in range(effects_of(life)):
        disk, account = cut_after(life, count)
        past = past_of(open_store(disk.killed()))
        assert past in (account.promised, account.attempted), count
        for seed, keep in enumerate(keeps):
            goes_on(disk.crash(Random(count * 100 + seed), keep), past)


@pytest.mark.slow
@some_lives
def test_after_an_error_at_any_effect_the_acknowledged_state_is_recovered(life: str) -> None:
    for count in range(effects_of(life)):
        disk = MemoryDisk()
        account = Account()
        disk.fail_after(count, StorageFailure("EIO"))
        with pytest.raises(StorageFailure, match="EIO"):
            live(disk, account, LIVES[life])
        past = past_of(open_store(disk.killed()))
        assert past in (account.promised, account.attempted), count
        goes_on(disk.crash(Random(count), 0.0), past)


@pytest.mark.slow
@pytest.mark.parametrize(
    "step",
    [
        pytest.param(23, id="some"),
        pytest.param(soak_size(7, full=1), id="many", marks=pytest.mark.soak),
    ],
)
@pytest.mark.parametrize("killed", [False, True])
@some_lives
def test_a_power_cut_at_any_effect_of_a_recovery_from_crashes(
    life: str, killed: bool, step: int
) -> None:
    for count in range(0, effects_of(life), step):
        disk, account = cut_after(life, count)
        random = Random(count)
        inner = 0
        finished = False
        while not finished:
            first = disk.crash(Random(count), 0.5)
            first.cut_after(inner)
            try:
                open_store(first)
                finished = True
            except PowerCut:
                inner += 1
            second = first.killed() if killed else first.crash(random, random.choice(KEEPS))
            past = past_of(open_store(second))
            assert past in (account.promised, account.attempted), (count, inner)
            goes_on(second.crash(random, random.choice(KEEPS)), past)


@lives
def test_at_the_end_only_two_snapshots_are_left(life: str) -> None:
    disk = MemoryDisk()
    account = Account()
    live(disk, account, LIVES[life])
    store = open_store(disk)
    assert past_of(store) == account.promised
    kept = [f"{known.index:016d}.snap" for known in store.snapshots()]
    assert disk.list("/data/node/snapshots") == sorted(kept)
    assert len(kept) == 2
