"""Which commands of feature level 2 may enter the log, and by how much the state grows."""

import msgpack
import pytest

from raftpi.command import Delete, Put, Stamp
from raftpi.coordination import (
    ClientCommand,
    DeletePrefix,
    EndLease,
    ExpireLeases,
    Lock,
    LockIsHeld,
    RaiseLevel,
    Transaction,
    Unlock,
    ValueIs,
    pack_extended,
)
from raftpi.kv.leases import unique_id
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.kv.validation import MachineSettings, pack_settings
from tests.unit.kv.extended import Driver

KEY, VALUE = b"k" * 10, b"v" * 50


def machine() -> KeyValueMachine:
    """Return a machine with keys of at most 10 bytes and values of at most 100."""
    limited = KeyValueMachine()
    limited.configure(pack_settings(MachineSettings(key_bytes=10, value_bytes=100)))
    return limited


@pytest.mark.parametrize(
    "command",
    [
        Transaction(),
        Transaction(
            conditions=(LockIsHeld(name=KEY, token=1), ValueIs(key=KEY, value=None)),
            operations=(Put(key=KEY, value=VALUE), Delete(key=KEY), DeletePrefix(prefix=KEY)),
        ),
        Lock(name=KEY, lease=1, value=KEY),
        Unlock(name=KEY, lease=1, request=1),
        EndLease(lease=1),
    ],
)
def test_a_command_within_the_limits_may_enter_the_log(command: ClientCommand) -> None:
    assert machine().refusals([pack_extended(Stamp(1, 1, 1, 0), command)]) == {}


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        (
            Transaction(operations=(Put(key=KEY + b"k", value=b""),)),
            "the longest key or name has 11 bytes, but at most 10 are allowed (cluster.key_bytes)",
        ),
        (Transaction(operations=(DeletePrefix(prefix=KEY + b"k"),)), "name has 11 bytes"),
        (Transaction(conditions=(LockIsHeld(name=KEY + b"k", token=1),)), "name has 11 bytes"),
        (
            Transaction(
                conditions=(ValueIs(key=b"k", value=VALUE),),
                operations=(Put(key=b"k", value=VALUE),),
            ),
            "the transaction has 102 bytes, but at most 100 are allowed (cluster.value_bytes)",
        ),
        (Lock(name=KEY + b"k", lease=1), "name has 11 bytes"),
        (Lock(name=KEY, lease=1, value=KEY + b"k"), "the value of the lock has 11 bytes"),
        (Transaction(ttl_ms=400 * 86_400_000), "the time to live can be at most 365 days"),
        (Lock(name=b"", lease=1), "the name of the lock is empty"),
        (Unlock(name=b"", lease=1, request=1), "the name of the lock is empty"),
    ],
)
def test_a_refusal_names_the_limit_and_the_size(command: ClientCommand, reason: str) -> None:
    packed = pack_extended(Stamp(1, 1, 1, 0), command)
    assert reason in machine().refusals([b"", packed])[1]


@pytest.mark.parametrize("command", [ExpireLeases(term=1, leases=(1,)), RaiseLevel(level=2)])
def test_clients_cannot_send_commands_of_the_leader(command: ExpireLeases | RaiseLevel) -> None:
    refusal = machine().refusal(pack_extended(None, command))
    assert refusal == "only the leader itself may append this command"


def test_a_command_with_surplus_bytes_is_refused() -> None:
    packed = pack_extended(Stamp(1, 1, 1, 0), EndLease(lease=1))
    assert packed[-2:] == b"\x01\xc3"
    longer = packed[:-2] + b"\xcf" + (1).to_bytes(8, "big") + b"\xc3"
    assert msgpack.unpackb(longer) == msgpack.unpackb(packed)
    assert machine().refusal(longer) == "the command is not encoded in the shortest way"
    assert "malformed" in machine().refusal(packed[:-1] + b"\x05")


FREE_LEASE, HOLDING_LEASE = unique_id(0, 2), unique_id(0, 3)


@pytest.mark.parametrize(
    "command",
    [
        Transaction(ttl_ms=1),
        Transaction(
            operations=(Put(key=b"new", value=b"value"), Put(key=b"b", value=b"")), ttl_ms=1
        ),
        Transaction(operations=(Put(key=b"new", value=b"value"),), lease=FREE_LEASE),
        Transaction(operations=(Delete(key=b"a"), DeletePrefix(prefix=b"b"))),
        Lock(name=b"lock", lease=FREE_LEASE, value=b"value"),
        Lock(name=b"held", lease=FREE_LEASE),
        Unlock(name=b"held", lease=HOLDING_LEASE, request=4),
        EndLease(lease=HOLDING_LEASE),
    ],
)
def test_the_state_grows_at_most_by_the_growth_of_a_command(command: ClientCommand) -> None:
    driver = Driver()
    assert (driver.grant(), driver.grant()) == (FREE_LEASE, HOLDING_LEASE)
    driver.run(Lock(name=b"held", lease=HOLDING_LEASE))
    for key in (b"a", b"b", b"bb"):
        driver.put(key, b"value")
    size_bytes = driver.machine.size_bytes
    growth_bytes = driver.machine.growth_bytes(pack_extended(Stamp(1, 99, 99, 0), command))
    driver.run(command)
    growth = driver.machine.size_bytes - size_bytes
    assert growth <= growth_bytes <= max(growth, 0) + 150
