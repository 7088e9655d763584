"""A restored cluster respects all that is known of the earlier one."""

from dataclasses import replace
from io import BytesIO
from itertools import count

import pytest

from raftpi.command import RECOVERED_INDEX_STEP as STEP
from raftpi.command import Item
from raftpi.errors import DamagedData, NewerVersion, Refused
from raftpi.fsck.held_state import kept_items, read_held_state
from raftpi.fsck.repair import set_aside
from raftpi.kv.first_state import ExpiringItem, leases_of
from raftpi.kv.store import item_bytes
from raftpi.recovery.backup_age import date_of_restore_s, least_age_ms
from raftpi.recovery.backup_file import BackupHeader, KeyFile, header_of, write_backup
from raftpi.recovery.bounds import Bounds
from raftpi.recovery.new_cluster import first_index
from raftpi.recovery.restore import restore_backup
from raftpi.recovery.target import Target
from raftpi.system.date import Date
from tests.unit.cli.test_rejoin import status
from tests.unit.recovery.test_new_cluster import DIRECTORY, configuration
from tests.unit.storage.memory_disk import MemoryDisk

HEADER = BackupHeader(cluster_id=7, revision=50, term=3, level=2, longest_ttl_ms=10_000, made="")
FIRST_LEVEL = replace(HEADER, level=1, longest_ttl_ms=0)
ITEMS = [Item(key=b"k%d" % number, value=b"v" * 100, revision=5) for number in range(10)]
IDS = count(1000)


def restored(disk, header=HEADER, limit_bytes=0, date_s=0, **bounds):
    return restore_backup(
        disk,
        Target(node_id=1, name="pi1", data=DIRECTORY),
        header=header,
        items=ITEMS,
        leases=leases_of(ITEMS),
        settings=configuration(),
        bounds=Bounds(**bounds),
        new_id=lambda: next(IDS),
        limit_bytes=limit_bytes,
        date_s=date_s,
    )


@pytest.mark.parametrize(
    ("header", "bounds", "pause_ms"),
    [
        (HEADER, {}, 10_527),
        (replace(HEADER, longest_ttl_ms=95_000), {"longest_ttl_ms": 19_000}, 100_000),
        (HEADER, {"longest_ttl_ms": 19_000}, 20_000),
        (FIRST_LEVEL, {}, 10_527),
        (FIRST_LEVEL, {"longest_ttl_ms": 19_000}, 20_000),
    ],
)
def test_on_an_empty_card_the_backup_and_the_operator_decide_the_pause(header, bounds, pause_ms):
    disk = MemoryDisk()
    assert restored(disk, header, **bounds).lock_pause_ms == pause_ms
    _, machine = read_held_state(disk, DIRECTORY)
    assert list(machine.lease_ttls().values()) == [1000 * pause_ms]
    assert machine.level == 3


@pytest.mark.parametrize("header", [HEADER, FIRST_LEVEL])
@pytest.mark.parametrize("is_set_aside", [False, True])
def test_the_old_directory_knows_more_than_the_backup(header, is_set_aside):
    disk = MemoryDisk()
    old = restored(disk, longest_ttl_ms=95_000)
    if is_set_aside:
        set_aside(disk, DIRECTORY)
    new = restored(disk, header)
    assert (new.lock_pause_ms, old.index // STEP, new.index // STEP) == (100_000, 1, 2)


def test_one_backup_on_two_empty_cards_gives_other_revisions_of_the_same_step():
    first, second = restored(MemoryDisk()).index, restored(MemoryDisk()).index
    assert first != second
    assert first // STEP == second // STEP == 1
    assert restored(MemoryDisk(), min_revision=first).index // STEP == 2


@pytest.mark.parametrize(
    ("known", "random_number", "index"),
    [
        (0, 0, STEP),
        (50, STEP // 2 - 1, STEP + STEP // 2 - 1),
        (50, STEP // 2 + 3, STEP + 3),
        (STEP - 1, 0, 2 * STEP),  # the earlier cluster may have gone on into the next step
        (2**53 - 2 * STEP, 0, 2**53 - STEP),
    ],
)
def test_where_the_log_begins(known, random_number, index):
    assert first_index(known, random_number) == index


@pytest.mark.parametrize(
    ("arguments", "error", "text"),
    [
        ({"min_revision": 2**53 - STEP}, Refused, "too high"),
        ({"header": replace(HEADER, revision=2**70)}, Refused, "too high"),
        ({"header": replace(HEADER, level=99)}, NewerVersion, "newer version"),
        ({"limit_bytes": 10 * item_bytes(2, 100) - 1}, Refused, "the data limit of pi1"),
    ],
)
def test_a_refused_restore_leaves_the_old_data(arguments, error, text):
    disk = MemoryDisk()
    old = restored(disk, limit_bytes=10 * item_bytes(2, 100))
    with pytest.raises(error, match=text):
        restored(disk, **arguments)
    held, _ = read_held_state(disk, DIRECTORY)
    assert (held.identity.cluster_id, held.key_count) == (old.cluster_id, 10)


def replaced_on(disk):
    return read_held_state(disk, DIRECTORY)[0].configuration.replaced_clusters


@pytest.mark.parametrize("is_set_aside", [False, True])
def test_the_clusters_that_the_old_directory_has_replaced_stay_replaced(is_set_aside):
    disk = MemoryDisk()
    old = restored(disk)
    if is_set_aside:
        set_aside(disk, DIRECTORY)
    restored(disk, replace(HEADER, cluster_id=old.cluster_id))
    assert replaced_on(disk) == (7, old.cluster_id)


def test_a_backup_tells_an_empty_card_which_clusters_were_replaced():
    statuses = [status(1), status(2, replaced_clusters=("00000000000000ff",))]
    file, disk = BytesIO(), MemoryDisk()
    write_backup(file, header_of(statuses, 50, made=""), ITEMS)
    restored(disk, KeyFile(BytesIO(file.getvalue().replace(b"\n", b"\r\n")), "backup").header)
    assert replaced_on(disk) == (255, 7)


@pytest.mark.parametrize("error", [PermissionError(), NewerVersion("new"), DamagedData("damaged")])
def test_a_directory_that_cannot_be_read_is_never_passed_over_silently(error, monkeypatch):
    def fail(*_):
        raise error

    monkeypatch.setattr("raftpi.recovery.bounds.read_held_state", fail)
    if isinstance(error, DamagedData):
        assert restored(MemoryDisk()).unread == (DIRECTORY,)
    else:
        with pytest.raises(Refused, match="cannot tell which locks"):
            restored(MemoryDisk())


def test_the_keys_of_jobs_may_be_above_the_limit(monkeypatch):
    job = Item(key=b"one-board/tidy", value=b"run", revision=5)
    monkeypatch.setattr(f"{__name__}.ITEMS", [*ITEMS, job])
    disk = MemoryDisk()
    restored(disk, limit_bytes=10 * item_bytes(2, 100))
    held, _ = read_held_state(disk, DIRECTORY)
    assert held.key_count == 11


MADE, MADE_S = "2027-01-01T00:00:00Z", 1_798_761_600


def test_a_later_restore_on_an_empty_card_begins_above_all_earlier_ones():
    dates_s = (MADE_S, MADE_S + 1, MADE_S + 3600, MADE_S + 30 * 365 * 86_400)
    indexes = [restored(MemoryDisk(), date_s=date_s).index for date_s in dates_s]
    assert [index - indexes[0] for index in indexes[:3]] == [0, 256, 256 * 3600]
    highest_of_0_9_0 = STEP + STEP // 2 - 1
    assert highest_of_0_9_0 < indexes[0] < indexes[3] < 2 * STEP - STEP // 4
    assert restored(MemoryDisk(), min_revision=indexes[3], date_s=MADE_S).index // STEP == 2


@pytest.mark.parametrize("date_s", [0, 1_700_000_000, 4_000_000_000])
def test_an_impossible_date_leaves_the_place_to_chance(date_s):
    assert first_index(50, 77, date_s) == STEP + 77


@pytest.mark.parametrize(
    ("now", "date_s"),
    [
        (Date(MADE_S - 86_400, False), 0),
        (Date(MADE_S - 86_400, True), MADE_S - 86_400),
        (Date(MADE_S - 5, False), MADE_S - 5),
    ],
)
def test_a_board_whose_clock_is_behind_the_backup_does_not_use_its_date(now, date_s):
    assert date_of_restore_s(replace(HEADER, made=MADE), now) == date_s


@pytest.mark.parametrize(
    ("made", "was_synchronised", "now", "age_ms"),
    [
        (MADE, True, Date(MADE_S + 62, True), 60_000),
        (MADE, True, Date(MADE_S - 62, True), 0),
        (MADE, True, Date(MADE_S + 62, False), None),
        (MADE, False, Date(MADE_S + 62, True), None),
        ("", True, Date(MADE_S + 62, True), None),
    ],
)
def test_the_age_of_a_backup_needs_two_synchronised_clocks(made, was_synchronised, now, age_ms):
    header = replace(HEADER, made=made, is_clock_synchronised=was_synchronised)
    assert least_age_ms(header, now) == age_ms


def test_keys_with_a_ttl_get_new_leases_that_count_for_the_limit(monkeypatch):
    items = [
        ExpiringItem(key=b"k%04d" % n, value=b"v", revision=5, lease=n // 2 + 1, left_ms=n // 2 + 9)
        for n in range(2500)
    ]
    monkeypatch.setattr(f"{__name__}.ITEMS", items)
    disk = MemoryDisk()
    made = restored(disk, date_s=MADE_S)
    held, machine = read_held_state(disk, DIRECTORY)
    shift = made.index - 1251
    assert list(kept_items(held, machine)) == [replace(i, lease=i.lease + shift) for i in items]
    assert machine.all_locks_lease == made.index
    with pytest.raises(Refused, match="the data limit"):
        restored(disk, limit_bytes=machine.size_bytes * 9 // 10)
    restored(disk, limit_bytes=machine.size_bytes)
