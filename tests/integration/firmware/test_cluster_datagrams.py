"""Wrong keys, replayed, cut and oversized datagrams change nothing, and end no member."""

import os
import struct
from contextlib import contextmanager
from dataclasses import replace

import pytest

from firmware.client import Client
from firmware.device import link, protocol, settings
from firmware.device.protocol import MAX_DATAGRAM_BYTES, SIGNATURE_BYTES, Signer
from firmware.device.store import MAX_CLIENTS
from firmware.local_cluster import WAIT_S, LocalCluster
from tests.integration.firmware.clusters import TIMING
from tests.integration.firmware.tap import Tap
from tests.support.soak import soak_size

# Of how many datagrams that were recorded, and of how many lengths, one is tried.
pytestmark = pytest.mark.parametrize(
    ("member_count", "step"),
    [
        pytest.param(3, 5, id="short-3", marks=pytest.mark.slow),
        pytest.param(5, soak_size(3, full=1), id="long-5", marks=pytest.mark.soak),
        pytest.param(7, soak_size(5, full=1), id="long-7", marks=pytest.mark.soak),
    ],
)


@pytest.fixture
def cluster(built, micropython, tmp_path, member_count):
    options = {"timing": TIMING, "micropython": micropython}
    with LocalCluster(built, tmp_path, member_count, **options) as cluster:
        yield cluster
        cluster.check()


@pytest.fixture
def tap(cluster):
    with Tap(cluster.devices) as tap:
        cluster.start()
        cluster.wait_until_whole()
        yield tap


@pytest.fixture
def client(cluster, tap):
    """A client that has made writes which would show if they were applied again."""
    with Client(cluster.directory, timeout_s=WAIT_S) as client:
        with Client(cluster.directory, timeout_s=WAIT_S) as other:
            other.put("door", "open")
            client.put("heating", "on")
            other.put("heating", "off")
            client.delete("door")
        yield client


@contextmanager
def nothing_changes(cluster, client):
    """Check that no key changes, and that the log grows only by the entry of each new leader."""

    def newest_status():
        statuses = cluster.wait_for(cluster.devices, lambda _: True, "all answer")
        return max(statuses, key=lambda status: (status.commit_index, status.term))

    # After this write, no leader's first entry is still on its way.
    client.put("mark", "")
    items, before = client.items(), newest_status()
    yield
    assert client.items() == items
    after = newest_status()
    assert after.commit_index - before.commit_index <= after.term - before.term
    cluster.check()


def deliver(cluster, tap, device, datagrams):
    """Send the datagrams, and return how many more were refused or met a full queue."""

    def refused_count():
        return cluster.wait_for([device], lambda _: True, "it answers")[0].refused_count

    before = refused_count()
    for position, datagram in enumerate(datagrams):
        tap.inject(device.id, datagram)
        if position % 2:
            device.report()  # it takes a datagram from its queue for each command
            device.report()
    return refused_count() - before + device.report()["overflowed"]


def is_request(datagram):
    return datagram[1] == protocol.REQUEST


def replay(cluster, tap, device, recorded):
    """Requests may be answered, and greetings too. All else must be refused."""
    wanted_count = sum(link.GREETING < one[1] < protocol.REQUEST for one in recorded)
    assert deliver(cluster, tap, device, recorded) >= wanted_count
    return wanted_count


def test_replayed_datagrams(cluster, tap, client, step):
    keys = settings.load(str(cluster.devices[0].settings))

    def is_write(datagram):
        request = protocol.decode_request(Signer(keys.client_key), datagram)
        return request is not None and request.command.operation >= protocol.PUT

    recorded = {
        member: [one for n, one in enumerate(datagrams[:]) if n % step == 0 or is_write(one)]
        for member, datagrams in tap.recorded.items()
    }
    assert sum(is_write(one) for datagrams in recorded.values() for one in datagrams) >= 4

    def replay_to_all():
        with nothing_changes(cluster, client):
            assert sum(replay(cluster, tap, one, recorded[one.id]) for one in cluster.devices) > 0

    replay_to_all()

    for _ in range(MAX_CLIENTS):  # the store forgets the clients that were recorded
        with Client(cluster.directory, timeout_s=WAIT_S) as other:
            other.put("heating", "low")
    replay_to_all()

    for device in cluster.devices:  # each side restarts while the other does not
        device.kill()
        device.start()
        cluster.wait_until_whole()
        replay_to_all()

    # Nothing newer reaches a member that starts alone.
    cluster.kill()
    for device in cluster.devices:
        device.start()
        replay(cluster, tap, device, recorded[device.id])
        assert cluster.wait_for([device], lambda _: True, "it answers")[0].leader == 0
        device.kill()
    cluster.start()
    cluster.wait_until_whole()
    replay_to_all()


def spoiled(data, key, wrong_key, step):
    """Return datagrams that would be accepted, but for their key, their length or one bit."""
    whole = Signer(key).sign(data)
    too_long = (MAX_DATAGRAM_BYTES + 1, 1472, 9000)
    return [
        Signer(wrong_key).sign(data),
        Signer(os.urandom(len(key))).sign(data),
        *[whole[:size] for size in range(0, len(whole), step)],
        *[whole[:n] + bytes([whole[n] ^ 1]) + whole[n + 1 :] for n in range(0, len(whole), step)],
        *[whole.ljust(size, b"\0") for size in too_long],
        *[Signer(key).sign(data.ljust(size - SIGNATURE_BYTES, b"\0")) for size in too_long],
    ]


def next_from_member(recorded):
    """Return the last message of a member, unsigned, and with a number that is still to come."""
    last = [one for one in recorded if link.GREETING < one[1] < protocol.REQUEST][-1]
    header = list(struct.unpack_from(link.HEADER, last))
    header[4] += 1_000_000
    return struct.pack(link.HEADER, *header) + last[link.HEADER_BYTES : -SIGNATURE_BYTES]


def next_write(recorded, signer, after):
    """Return a new put with the nonce of the last request, unsigned."""
    last = protocol.decode_request(signer, [one for one in recorded if is_request(one)][-1])
    command = protocol.Command(
        operation=protocol.PUT, key=b"new", client=os.urandom(8), sequence=1, after=after
    )
    return protocol.encode_request(signer, replace(last, command=command))[:-SIGNATURE_BYTES]


def test_wrong_keys_and_wrong_lengths(cluster, tap, client, step):
    keys = settings.load(str(cluster.devices[0].settings))
    signer, index = Signer(keys.client_key), client.put("heating", "low")
    writes = {}
    with nothing_changes(cluster, client):
        for device in cluster.devices:
            message = next_from_member(tap.recorded[device.id])
            writes[device.id] = next_write(tap.recorded[device.id], signer, index)
            datagrams = [
                *spoiled(message, keys.member_key, keys.client_key, step),
                *spoiled(writes[device.id], keys.client_key, keys.member_key, step),
            ]
            assert deliver(cluster, tap, device, datagrams) >= len(datagrams)

    def is_applied():
        for member, write in writes.items():
            tap.inject(member, signer.sign(write))
        return client.get("new")

    cluster.wait_until(is_applied, "the same write is applied if it is whole")
