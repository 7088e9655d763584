"""`ttl`, `describe_lease` and `expire_lease`."""

import pytest

from raftpi.client import LeaseState, TimeToLive
from raftpi.coordination import DescribeLease
from raftpi.errors import LeaseLost, Refused, UsageError
from raftpi.transport.client_protocol import QueryRequest, RejectedReply


def test_expiring_lasting_and_missing_keys_are_told_apart(client):
    lease = client.put("expiring", "1", ttl_s=60)
    client.put("lasting", "1")
    assert client.ttl("expiring") == TimeToLive(ttl_s=60, left_s=15, lease=lease)
    assert client.ttl("lasting") == TimeToLive(ttl_s=None, left_s=None)
    assert client.ttl("missing") is None
    client.put("expiring", "2")
    assert client.ttl("expiring") == TimeToLive(ttl_s=None, left_s=None)


def test_a_lease_is_found_by_its_object_its_id_and_its_keys(client):
    client.put("lasting", "1")
    with client.lease(60) as lease:
        client.put("b", "1", lease=lease)
        client.put("a", "1", lease=lease)
        state = LeaseState(id=lease.id, ttl_ms=60_000, left_ms=15_000, keys=(b"a", b"b"))
        assert client.describe_lease(lease=lease) == state
        assert client.describe_lease(lease.id) == client.describe_lease(key="b") == state
    assert client.describe_lease(lease=lease) is None
    assert client.describe_lease(0) is None
    assert client.describe_lease(key="lasting") is None
    assert client.describe_lease(key="missing") is None


def test_wrong_arguments_are_refused(client):
    for arguments in ({}, {"lease": 1, "key": "a"}, {"lease": "a"}, {"lease": True}):
        with pytest.raises(UsageError):
            client.describe_lease(**arguments)
    with pytest.raises(UsageError, match="is no query"):
        client.ask(DescribeLease(lease=1))
    with pytest.raises(Refused, match="the key is empty"):
        client.ttl("")


def test_an_expiring_lease_keeps_its_lock_but_is_not_renewed(cluster, client):
    client.lock("heater", 60).acquire()
    (held,) = client.locks()
    assert client.expire_lease(held.lease) == client.expire_lease(held.lease) == 15
    assert client.locks() == [held]
    assert not cluster.machine.is_renewable(held.lease)
    with pytest.raises(LeaseLost, match="there is no lease 999"):
        client.expire_lease(999)


def test_a_lease_expires_also_if_its_time_cannot_be_read(cluster, client):
    def refuse(node, request):
        reply = RejectedReply(request_id=request.request_id, reason="no right")
        return reply if isinstance(request, QueryRequest) else None

    lease = client.lease(60)
    cluster.nodes[1].script = refuse
    assert client.expire_lease(lease=lease) is None
    assert not cluster.machine.is_renewable(lease.id)
