"""examples/dhcp/leases.py with real nodes. `make service-state` runs it with dnsmasq."""

import pytest

from examples.dhcp import leases
from raftpi.client import Client
from raftpi.errors import Unavailable

pytestmark = pytest.mark.slow

ADDRESS = "192.168.1.200"
KEY = f"dhcp/{ADDRESS}"
LINE = f"0 02:00:00:00:00:01 {ADDRESS} sensor *"


@pytest.fixture
def client(three, monkeypatch):
    monkeypatch.setattr(leases, "Client", lambda: Client(three.endpoints(), timeout_s=30))
    with leases.Client() as client:
        yield client


def test_a_value_that_is_no_lease_is_left_out(client, capsys):
    client.put("dhcp/0", "a note")
    leases.store(ADDRESS, LINE)
    leases.print_leases()
    assert capsys.readouterr().out == f"{LINE}\n"


def test_a_failed_write_is_repeated(client, monkeypatch):
    write = leases.write

    def fail_once(*_):
        monkeypatch.setattr(leases, "write", write)
        raise Unavailable("no leader")

    monkeypatch.setattr(leases, "write", fail_once)
    leases.store(ADDRESS, LINE)
    assert client.get(KEY).text == LINE
    for _ in range(2):
        leases.store(ADDRESS)
        assert client.get(KEY) is None


def test_a_late_request_does_not_undo_the_next_boards_lease(client, monkeypatch):
    client.put(KEY, "old")
    seen = client.get(KEY)
    leases.store(ADDRESS, LINE)
    monkeypatch.setattr(Client, "get", lambda *_: seen)
    assert not leases.write(client, KEY, None)
    assert not leases.write(client, KEY, "late")
    assert [entry.text for entry in client.list(KEY)] == [LINE]
