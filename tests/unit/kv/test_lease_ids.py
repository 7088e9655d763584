"""The ids of leases differ between clusters, and those from before feature level 3 stay."""

import pytest

from raftpi.coordination import FEATURE_LEVEL, EndLease, Lock, NoLease, RaiseLevel
from raftpi.kv import state_machine
from raftpi.kv.leases import UNIQUE_IDS, granting_index
from tests.unit.kv.extended import Driver
from tests.unit.kv.machines import blocks_of, restored_from

MAX_SAFE_INTEGER = 2**53 - 1
# With the last two, the ids reach their upper end and begin again at the lower one.
CLUSTER_IDS = [0, 0x9E37_79B9_7F4A_7C15, UNIQUE_IDS - 300, 2**64 - 300]


def with_mixed_leases(cluster_id):
    """Return a machine that was raised from level 2, and its leases, the oldest first."""
    driver = Driver(cluster_id=cluster_id, level=2)
    leases = [driver.grant(), driver.put(b"old", ttl_ms=5_000)]
    assert leases == [2, 3]
    driver.lead(RaiseLevel(level=FEATURE_LEVEL))
    for number in range(300):
        leases += [driver.grant(), driver.put(b"%d" % number, ttl_ms=5_000)]
    return driver, leases


def test_a_lease_from_before_a_wipe_is_unknown_in_the_new_cluster():
    wiped, new = Driver(cluster_id=CLUSTER_IDS[1]), Driver(cluster_id=0x2545_F491_4F6C_DD1D)
    stale = [wiped.grant() for _ in range(20)]
    assert not {new.grant() for _ in range(20)} & set(stale)
    assert not any(map(new.machine.is_renewable, stale))
    assert new.run(Lock(name=b"door", lease=stale[0])) == NoLease()


@pytest.mark.parametrize("cluster_id", CLUSTER_IDS)
def test_each_id_is_exact_in_javascript_and_leads_back_to_its_entry(cluster_id):
    _, leases = with_mixed_leases(cluster_id)
    assert all(UNIQUE_IDS <= lease <= MAX_SAFE_INTEGER for lease in leases[2::2])
    assert leases[3::2] == list(range(6, 605, 2))
    assert [granting_index(cluster_id, lease) for lease in leases] == [2, 3, *range(5, 605)]


@pytest.mark.parametrize("cluster_id", CLUSTER_IDS)
def test_the_pages_of_a_list_have_each_lease_once_in_order(cluster_id, monkeypatch):
    monkeypatch.setattr(state_machine, "ANSWER_ITEMS", 7)
    driver, leases = with_mixed_leases(cluster_id)
    listed = [0]
    while page := driver.machine.leases_after(listed[-1]):
        listed += page
    assert listed[1:] == sorted(leases)


@pytest.mark.parametrize("cluster_id", CLUSTER_IDS)
def test_a_snapshot_keeps_small_and_large_ids(cluster_id):
    driver, leases = with_mixed_leases(cluster_id)
    old, new = leases[0], leases[-2]
    for lease in (old, new):
        driver.run(Lock(name=b"door", lease=lease))
    driver.put(b"later", lease=new)
    original = driver.machine
    driver.machine = restored_from(blocks_of(original.view(), 500))
    assert driver.machine.digest() == original.digest()
    assert driver.machine.lease_ttls().keys() == set(leases)
    driver.run(EndLease(lease=old))
    assert driver.lock(b"door").lease == new
    driver.expire(new)
    assert driver.lock(b"door") is None
    assert b"later" not in driver.content()
