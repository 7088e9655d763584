"""What the owner's code reads and writes, on production members in virtual time."""

import pytest

from firmware.device import protocol
from firmware.device.cluster import MAX_WAITING_WRITES, Cluster
from firmware.device.store import MAX_KEYS
from tests.integration.firmware.simulation import CLIENT_SIGNER, SECOND_US, World, search
from tests.support.soak import soak_except, soak_size

MAX_AGE_S = 6


@pytest.fixture
def world(tmp_path):
    world = World(tmp_path, 5)
    world.settle()
    return world


def followers(world):
    return [device for device in world.running() if device is not world.leader()]


def connect(world, device):
    cluster = device.member.connect()
    assert not cluster.is_current
    assert world.run(3, lambda: cluster.is_current)
    return cluster


def outcome(world, write):
    world.run(MAX_AGE_S + 1, lambda: write.outcome)
    return write.outcome


@pytest.mark.parametrize("leads", [True, False])
def test_each_write_has_its_outcome_and_only_a_change_needs_the_log(world, leads):
    device = world.leader() if leads else followers(world)[0]
    cluster = connect(world, device)
    for call, arguments, expected, value in [
        (cluster.delete, (), "different", None),
        (cluster.cas, ("", "a"), "different", None),
        (cluster.cas, (None, ""), "done", ""),
        (cluster.cas, (None, ""), "different", ""),
        (cluster.delete, (), "done", None),
        (cluster.put, ("",), "done", ""),
        (cluster.cas, ("", "ä"), "done", "ä"),
        (cluster.cas, ("b", "ä"), "different", "ä"),
        (cluster.put, ("ä".encode(),), "done", "ä"),
    ]:
        before, index = cluster.get("key"), device.member.applied_index
        assert outcome(world, call("key", *arguments)) == expected
        assert cluster.get("key") == value
        assert device.member.applied_index - index == (value != before)


def test_writes_keep_their_order_and_the_limits_are_named(world):
    cluster = connect(world, world.leader())
    writes = [cluster.put("0", str(n)) for n in range(MAX_WAITING_WRITES + 1)]
    assert [outcome(world, one) for one in writes] == ["done"] * 8 + ["unavailable"]
    assert cluster.get("0") == "7"
    outcomes = [outcome(world, cluster.put(str(n), "")) for n in range(MAX_KEYS + 1)]
    assert outcomes == ["done"] * MAX_KEYS + ["full"]
    for key, value in [("", ""), ("k" * 33, ""), ("k", "ä" * 33), ("k", None), (0, "")]:
        with pytest.raises((TypeError, ValueError), match="must"):
            cluster.put(key, value)
    with pytest.raises(TypeError, match="outcome"):
        bool(writes[0])


def test_values_stay_current_through_a_change_of_leader(world):
    clusters = [connect(world, device) for device in followers(world)]
    world.leader().stop()
    write = clusters[0].put("key", "value")
    assert not world.run(10, lambda: not all(one.is_current for one in clusters))
    assert write.outcome == "done"


def test_a_leader_and_its_follower_in_a_minority_are_not_current_and_write_nothing(world):
    side = {one.id: connect(world, one) for one in (world.leader(), followers(world)[0])}
    world.drops = lambda _, source, target: (source in side) != (target in side)
    writes = [cluster.put("key", "late") for cluster in side.values()]
    world.run(MAX_AGE_S + 0.4)
    assert not any(cluster.is_current for cluster in side.values())
    assert [write.outcome for write in writes] == ["unavailable"] * 2
    world.drops = lambda *_: False
    world.run(5)
    assert all(one.is_current and one.get("key") is None for one in side.values())


def test_a_write_that_was_given_up_cannot_overwrite_a_later_one(world):
    device = followers(world)[0]
    cluster = connect(world, device)
    assert outcome(world, cluster.put("key", "off")) == "done"

    def is_write(datagram, *_):
        request = protocol.decode_request(CLIENT_SIGNER, datagram)
        return request is not None and request.command.value == b"on"

    world.drops = is_write
    assert outcome(world, cluster.put("key", "on")) == "unknown"
    assert outcome(world, cluster.put("key", "off")) == "done"
    world.leader().deliver(next(one[0] for one in world.recorded if is_write(*one)), device.id)
    world.run(2)
    assert cluster.get("key") == "off"


class Apps:
    """Code on every member that swaps one key, and checks what `Cluster` promises."""

    has_stopped = True

    def __init__(self, world):
        self.world, self.is_stopping = world, False
        self._writes, self._done, self._failed, self._applied = {}, set(), set(), []
        self._step()

    def _step(self):
        for device in self.world.running():
            cluster = device.member.connect()
            self._applied.append((device.now_us, device.member.applied_index))
            if cluster.is_current:
                old_us = device.now_us - MAX_AGE_S * SECOND_US
                due = max((index for at_us, index in self._applied if at_us < old_us), default=0)
                assert device.member.applied_index >= due, "an old value is current"
            self._count(cluster)
        self.world.at(self.world.now_us + 300_000, self._step)

    def _count(self, cluster):
        old = cluster.get_bytes("count")
        assert old not in self._failed, "a write that failed has taken effect"
        write = self._writes.get(cluster)
        if self.is_stopping or (write is not None and write.outcome is None):
            return
        if write is not None and write.outcome == "done":
            assert write.command.expected not in self._done, "two swaps of one value"
            assert old != write.command.expected, "a write that is done cannot be read"
            self._done.add(write.command.expected)
        elif write is not None and write.outcome != "unknown":
            self._failed.add(write.command.value)
        self._writes[cluster] = cluster.cas("count", old, str(len(self._applied)))


def search_with_apps(directory, seed):
    search(directory, seed, more_workers=lambda world: [Apps(world)])


@pytest.mark.parametrize("seed", soak_except([0], range(soak_size(10, full=30))))
def test_random_faults_break_no_promise(tmp_path, seed):
    search_with_apps(tmp_path, seed)


@pytest.mark.slow
def test_the_search_finds_an_answer_that_is_used_before_it_is_applied(tmp_path, monkeypatch):
    tick = Cluster.tick
    monkeypatch.setattr(Cluster, "tick", lambda self, leader_id, _: tick(self, leader_id, 2**32))
    with pytest.raises(AssertionError, match=r"is current|cannot be read"):
        for seed in range(30):
            search_with_apps(tmp_path, seed)
