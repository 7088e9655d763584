"""Fixed logs of feature level 3, each with a digest of its results and of the states on its way.

Never change a log. This file imports only raftpi, so that it also runs with a release.
"""

import zlib
from collections.abc import Callable, Iterable
from random import Random

import msgpack

from raftpi.attribution import pack_attribution, pack_date, pack_key
from raftpi.command import CompareAndSwap, Delete, Operation, Put, Stamp, pack_command
from raftpi.coordination import (
    DeletePrefix,
    EndLease,
    ExpireLeases,
    Forget,
    Lock,
    LockIsHeld,
    RaiseLevel,
    Transaction,
    Unlock,
    pack_extended,
)
from raftpi.kv.history import USUAL_LIMITS, HistoryLimits
from raftpi.kv.history_eviction import largest_parts
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.kv.validation import MachineSettings, pack_settings

YEAR_MS = 365 * 86_400_000


class Log:
    """Applies commands from the index 2 on, and adds their results to `crc`."""

    def __init__(
        self, limits: HistoryLimits = USUAL_LIMITS, settings: bytes = b"", seed: int = 1
    ) -> None:
        self.machine = KeyValueMachine(history_limits=limits)
        self.machine.configure(settings, election_max_us=300_100, cluster_id=2**64 - 1000)
        self.index = self.crc = 0
        self._random = Random(seed)
        self.lead(RaiseLevel(level=3))

    def below(self, count: int) -> int:
        """Of the methods of Random, only `random` gives the same numbers in every Python."""
        return int(self._random.random() * count)

    def pick(self, *values):
        return values[self.below(len(values))]

    def lead(self, command) -> None:
        self.index += 1
        self.machine.apply_extended(self.index, 1, pack_extended(None, command))

    def run(self, command, stamp: Stamp | None = None) -> None:
        self.index += 1
        stamp = stamp or Stamp(1, self.index, self.index, 0)
        date = pack_date(1_799_409_600 + self.index, is_synchronised=True)
        by = pack_attribution(date, pack_key("pi1", is_admin=True), b"anna" * (self.index % 3))
        if isinstance(command, Operation):
            [result] = self.machine.apply_all(self.index, [by + pack_command(stamp, command)])
        else:
            result = self.machine.apply_extended(self.index, 1, by + pack_extended(stamp, command))
        self.note(result)

    def write_all(self, keys: Iterable[bytes], value: bytes, **options) -> None:
        self.run(Transaction(operations=tuple(Put(key, value) for key in keys), **options))

    def note(self, *facts) -> None:
        self.crc = zlib.crc32(msgpack.packb(facts), self.crc)

    def note_state(self) -> None:
        """A later eviction may remove a difference, so the last state alone is not enough."""
        machine = self.machine
        self.note(machine.digest(), machine.size_bytes, machine.longest_ttl_ms)


def full_history() -> int:
    """Imports, sensors and large values overfill a history with the daemon's limits."""
    log = Log()
    for turn in range(8):
        value = b"%d" % turn
        log.write_all((b"new/%d/%d" % (turn, one) for one in range(400)), value)
        for size in (10, 24, 900):
            keys = (b"site/%d/%d/%d" % (turn // 3, size, one) for one in range(size))
            log.write_all(keys, value * 150)
        for one in range(150):
            log.run(Put(b"sensor/%d" % (one % 40), b"%d" % (turn * 150 + one) * 700))
        for one in range(2):
            log.run(Put(b"large", b"%d" % ((turn + one * 5) % 10) * 230_000))
        log.note_state()
    for one in range(70):
        log.run(Forget(name=b"site/2/900/%d" % (100 + one * 11)))
    log.note_state()
    return log.crc


def many_evictions() -> int:
    """A small history evicts in every way, hundreds of times."""
    log = Log(HistoryLimits(created_bytes=8_000, chains_bytes=48_000, gap_count=12, forget_count=4))
    for turn in range(4000):
        # At times few keys have many changes, and at times many keys have few.
        spread = (2, 40, 6, 400)[turn // 250 % 4]
        prefix = b"%c/%d/" % (log.pick(*b"aaabbc"), log.below(3))
        key, value = prefix + b"%d" % log.below(spread), b"%d" % turn * log.pick(0, 1, 9, 60)
        keys = [prefix + b"%d" % one for one in range(log.pick(3, 15, 16, 17, 18, 40))]
        kind = log.below(100)
        if kind < 78:
            log.run(Put(key, value))
        elif kind < 84:
            log.run(Put(b"large/%d" % log.below(4), b"%d" % turn * (1000 + log.below(900))))
        elif kind < 88:
            log.write_all(keys, value)
        elif kind < 92:
            log.run(Delete(key))
        elif kind < 96:
            log.write_all([key], value, ttl_ms=9000)
        elif kind < 98:
            log.run(Forget(name=key) if turn % 3 else Forget(name=prefix, is_prefix=True))
        elif turn % 2:
            log.run(Transaction(operations=(DeletePrefix(prefix=prefix),)))
        else:  # old values of which the history cannot keep all
            for one in range(12):
                log.run(Put(b"file/%d" % one, bytes(log.pick(100, 3991, 3992, 7000, 9000))))
            log.run(Transaction(operations=(DeletePrefix(prefix=b"file/"),)))
        if turn % 100 == 99:
            log.note_state()
    return log.crc


def large_keys() -> int:
    """Short logs with few, large keys meet limits of many sizes, so that single bytes decide."""
    crc = 0
    for seed in range(120):
        log = Log(
            HistoryLimits(created_bytes=800 + seed * 3, chains_bytes=9000 + seed * 7), seed=seed
        )
        for turn in range(60):
            key = b"%d" % log.below(log.pick(3, 9, 30))
            log.run(Put(key, b"%02d" % turn * log.pick(1, 1, 1, log.below(900))))
            log.note_state()
        crc = zlib.crc32(b"%d" % log.crc, crc)
    return crc


def chosen_prefixes() -> int:
    """The choice of prefixes for every wanted size, since in a log, sizes are seldom equal."""
    log = Log()
    keys = [b"a", b"a/1", b"a/2/x", b"a/2/y", b"b/1", b"b/2", b"cc", b"cd", b"ce"]
    for _ in range(20):
        sizes = [1 + log.below(4) for _ in keys]
        log.note([largest_parts(keys, sizes, wanted) for wanted in range(1, sum(sizes))])
    return log.crc


def sessions_leases_and_locks() -> int:
    """Clients repeat commands and lose their sessions, while leases end and locks pass on."""
    log = Log(settings=pack_settings(MachineSettings(session_limit=8, session_window=4)))
    sequences, claims = {}, [(b"heater", 0, 0)]
    for turn in range(2000):
        session_id = 1 + turn // 100 + log.below(9)
        sequence = sequences[session_id] = sequences.get(session_id, 0) + log.pick(0, 1, 1, 1, 1)
        first_pending = max(1, sequence - log.pick(0, 9, 9, 9, 9, 9))
        sequence = max(first_pending, sequence - log.pick(0, 0, 0, 0, 0, 3, 4))
        stamp = Stamp(session_id, sequence, first_pending, max(0, log.index - log.below(30)))
        lease = log.pick(0, *sorted(log.machine.lease_ttls()))
        key, name = b"key %d" % log.below(12), log.pick(b"heater", b"pump")
        ttl_ms = log.pick(1, 1501, 9000, 600_000, 600_001, YEAR_MS, YEAR_MS + 1)
        put, claim = Put(key, b"%d" % turn), log.pick(*claims[-9:])
        held = LockIsHeld(name=claim[0], token=claim[2])
        command = log.pick(
            put,
            Delete(key),
            CompareAndSwap(key, None, b"new"),
            Transaction(ttl_ms=ttl_ms),
            Transaction(operations=(put,), ttl_ms=ttl_ms),
            Transaction(operations=(put,), lease=lease),
            Transaction(conditions=(held,), operations=(put,)),
            *[Lock(name=name, lease=lease, value=key)] * 2,
            Unlock(name=claim[0], lease=claim[1], request=claim[2]),
            EndLease(lease=lease, by_owner=turn % 3 > 0),
            Forget(name=key),
        )
        log.run(command, stamp)
        if isinstance(command, Lock):
            claims.append((name, lease, log.index))
        if turn % 25 == 0:
            leases = sorted(log.machine.lease_ttls())
            log.note([log.machine.is_long_lease(one) for one in leases])
            log.note_state()
            log.lead(ExpireLeases(term=log.pick(0, 1, 1, 2), leases=tuple(leases[::2])))
    log.note_state()
    return log.crc


def largest_transactions() -> int:
    """Transactions have just as many keys as they may, or one more."""
    log = Log()
    keys = [b"key %d" % one for one in range(1001)]
    log.write_all(keys, b"1")
    log.write_all(keys[1:], b"2", ttl_ms=9000)
    log.write_all(keys[:1], b"3", lease=log.index)
    log.run(Put(keys[0], b"4"))
    for _ in range(2):
        log.note_state()
        log.run(Transaction(operations=(DeletePrefix(prefix=b"key"),)))
        log.run(Delete(keys[0]))
    log.note_state()
    return log.crc


LOGS: tuple[Callable[[], int], ...] = (
    full_history,
    many_evictions,
    large_keys,
    chosen_prefixes,
    sessions_leases_and_locks,
    largest_transactions,
)

if __name__ == "__main__":
    print({digest.__name__: digest() for digest in LOGS})
