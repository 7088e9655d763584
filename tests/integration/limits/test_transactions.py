"""Transactions of the largest size, and one part more; the shortest time to live."""

from raftpi.cli.key_import.push.transaction import MAX_KEY_COUNT
from raftpi.command import Put, Stamp
from raftpi.coordination import (
    FEATURE_LEVEL,
    TRANSACTION_COUNT,
    Changed,
    RaiseLevel,
    Transaction,
    pack_extended,
    unpack_extended_result,
)
from raftpi.kv.state_machine import TTL_ELECTION_COUNT, KeyValueMachine
from raftpi.kv.validation import TTL_LIMIT_MS, MachineSettings
from raftpi.raft.configuration import PROFILES

SHORTEST_S = {
    name: timing.election_max_us * TTL_ELECTION_COUNT / 1_000_000
    for name, timing in PROFILES.items()
}
TABLE = {
    "transaction": f"{TRANSACTION_COUNT:,} conditions and operations; as large as one value",
    # It is tried in tests/integration/cluster/imports/test_import.py.
    "import of a directory": f"{MAX_KEY_COUNT} keys that differ; as large as one value",
    "time to live": "; ".join(f"{ttl_s:g} s with `{name}`" for name, ttl_s in SHORTEST_S.items())
    + f"; At most {TTL_LIMIT_MS // 86_400_000} days",
}


def packed(transaction, sequence=1):
    return pack_extended(Stamp(1, sequence, 1, 0), transaction)


def puts(count, value=b""):
    return Transaction(operations=tuple(Put(key=b"%04d" % n, value=value) for n in range(count)))


def test_a_transaction_may_have_the_limit_but_not_one_more():
    machine = KeyValueMachine()
    value_bytes = MachineSettings().value_bytes
    assert machine.refusals([packed(puts(TRANSACTION_COUNT))]) == {}
    assert machine.refusals([packed(puts(1, bytes(value_bytes - 4)))]) == {}
    refusals = machine.refusals(
        [packed(puts(TRANSACTION_COUNT + 1)), packed(puts(1, bytes(value_bytes - 3)))]
    )
    assert f"at most {TRANSACTION_COUNT} are allowed" in refusals[0]
    assert f"has {value_bytes + 1} bytes, but at most {value_bytes} are allowed" in refusals[1]


def test_a_shorter_time_to_live_is_raised():
    machine = KeyValueMachine()
    machine.apply_extended(1, 1, pack_extended(None, RaiseLevel(level=FEATURE_LEVEL)))
    for index, (name, timing) in enumerate(PROFILES.items(), start=2):
        machine.configure(b"", timing.election_max_us)
        result = machine.apply_extended(index, 1, packed(Transaction(ttl_ms=1), index))
        ttl_ms = SHORTEST_S[name] * 1000
        granted = Changed(revision=machine.lease_id(index), ttl_ms=ttl_ms)
        assert unpack_extended_result(result) == granted
