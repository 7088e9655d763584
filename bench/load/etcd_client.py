"""The requests of etcd's client. The field numbers are those of api/etcdserverpb/rpc.proto."""

from bench.load.client import (
    KEY_PREFIX,
    LEASE_TTL_S,
    LOCK_NAME,
    VALUE_BYTES,
    Client,
    Operation,
    check,
)
from bench.load.grpc import Call, field, fields
from bench.values import is_value, new_value

_KV = b"/etcdserverpb.KV/"


def _range(prefix: bytes) -> bytes:
    """Return the fields `key` and `range_end` for a prefix that ends with a slash."""
    return field(1, prefix) + field(2, prefix[:-1] + b"0")


def _has_value(pair: bytes) -> bool:
    """Return whether a message `KeyValue` has a value of the load."""
    return [is_value(one, VALUE_BYTES) for one in fields(pair)[5]] == [True]


class EtcdClient(Client):
    def put(self, value: bytes = b"") -> Operation:
        value = value or new_value(VALUE_BYTES)
        reply = yield Call(_KV + b"Put", field(1, self._next_key()) + field(2, value))
        check(fields(reply)[1], reply)

    def get(self) -> Operation:
        reply = yield Call(_KV + b"Range", field(1, self._key))
        check([_has_value(pair) for pair in fields(reply)[2]] == [True], reply)

    def grant_lease(self) -> Operation:
        reply = yield Call(b"/etcdserverpb.Lease/LeaseGrant", field(1, LEASE_TTL_S))
        [lease] = fields(reply)[2]
        name = LOCK_NAME % lease
        # The two calls of `Mutex.Lock` and `Mutex.Unlock` in client/v3/concurrency/mutex.go.
        self._lock_key = b"%s/%x" % (name, lease)
        key = field(1, self._lock_key)
        is_new = field(2, 1) + field(3, self._lock_key) + field(5, 0)
        put, get = field(2, key + field(3, lease)), field(1, key)
        owner = field(1, _range(name + b"/") + field(3, 1) + field(5, 1) + field(6, 2))
        branches = field(2, put) + field(2, owner) + field(3, get) + field(3, owner)
        self._lock = Call(_KV + b"Txn", field(1, is_new) + branches)
        self._unlock = Call(_KV + b"DeleteRange", key)

    def lock_and_release(self) -> Operation:
        reply = yield self._lock
        found = fields(reply)
        check(found[2] == [1] and self._lock_key in found[3][1], reply)
        reply = yield self._unlock
        check(fields(reply)[2] == [1], reply)

    def watch(self) -> Operation:
        create = field(1, _range(KEY_PREFIX))
        reply = yield Call(b"/etcdserverpb.Watch/Watch", create, is_stream=True)
        check(fields(reply)[3] == [1], reply)

    def count_events(self, reply: bytes | None) -> int:
        events = fields(reply)[11]
        check(events and all(_has_value(fields(event)[2][0]) for event in events), reply)
        return len(events)
