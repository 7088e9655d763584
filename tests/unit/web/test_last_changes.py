"""The recent changes in the dashboard's stream: rights, limits, forget, and long values."""

import asyncio
import json
import re
from types import SimpleNamespace

import pytest

from raftpi.command import Delete, Put
from raftpi.coordination import Forget, Transaction
from raftpi.errors import Timeout, Unavailable
from raftpi.kv.history import USUAL_LIMITS
from raftpi.kv.history_reads import PAGE_COUNT
from raftpi.web import last_changes, live_data
from tests.unit.web.guarded import USERS, GuardedGateway
from tests.unit.web.test_watches import settle

OUTAGES = [
    Unavailable("no connection to tcp://pi2:7201", missing="connection"),
    # A leader without power closes no connection.
    Timeout("no answer within 5 s from tcp://pi2:7201 (a read, so nothing changed)"),
    Unavailable("the program at tcp://pi2:7201 is not raftpi"),
    Unavailable("no leader (an election is running); tcp://pi2:7201 answers for another cluster"),
]


@pytest.fixture
def gateway(tmp_path, monkeypatch):
    """Return a gateway whose reads of the history go to the state machine of `gateway.client`."""
    gateway = GuardedGateway(tmp_path)
    gateway.cluster.publish_healthy()
    gateway.epoch = object()

    def ask_leader(call, _timeout_us):
        yield from ()
        return SimpleNamespace(body=gateway.client.machine.query(call.request(1).query)), None

    async def make_call(_client, call):
        if gateway.client.is_stale:
            raise Unavailable("no connection to tcp://pi2:7201", missing="connection")
        caller = SimpleNamespace(
            ask_leader=ask_leader, deadline_us=int, now_us=int, epoch=gateway.epoch
        )
        with pytest.raises(StopIteration) as end:
            next(call(caller))
        return end.value.value

    monkeypatch.setattr(last_changes, "make_async_call", make_call)
    for name in ("HISTORY_S", "RETRY_S"):
        monkeypatch.setattr(live_data, name, 0)
    return gateway


def write(gateway, values):
    """Write these values in one transaction. None deletes a key."""
    operations = [
        Delete(key=key.encode()) if value is None else Put(key=key.encode(), value=value.encode())
        for key, value in values.items()
    ]
    gateway.client.run(Transaction(operations=tuple(operations)))


def events(stream, name):
    return [
        json.loads(one) for one in re.findall(f"event: {name}\ndata: (.*)", stream.body.decode())
    ]


def table(stream, name):
    """Return the old and new value of each key, as a dashboard has them after all events."""
    rows = {}
    for event in events(stream, name):
        if event.get("reset"):
            rows.clear()
        rows |= {row["id"]: row for row in event["rows"]}
        for gone in (*event.get("deleted", ()), *event.get("dropped", ())):
            del rows[gone]
    return {row["name"]: (row["old_value"], row["value"]) for row in rows.values()}


@pytest.mark.parametrize("prefix", ["", "a", "attic/x/", "s"])
def test_a_token_gets_only_the_changes_of_keys_that_it_may_write(gateway, prefix):
    keys = {"attic/a", "attic/x/a", "cellar/a", "garden/a", "safe/a"}
    allowed = {"admin": keys, "everything": keys, "writer": {"attic/a", "attic/x/a"}}
    allowed["other"] = {"attic/x/a", "garden/a"}

    async def scenario():
        write(gateway, dict.fromkeys([*keys, "raftpi/drill/1"], "old"))
        path = f"GET /v1/events?changes=true&prefix={prefix}"
        streams = {user: await gateway.ask(user, path) for user in USERS}
        unasked = await gateway.ask("admin", "GET /v1/events")
        for value, name, other in (("new", "changes", "deletions"), (None, "deletions", "changes")):
            write(gateway, dict.fromkeys([*keys, "raftpi/drill/1"], value))
            await settle()
            for user, stream in streams.items():
                wanted = [key for key in allowed.get(user, ()) if key.startswith(prefix)]
                row = ("old", "new") if value else ("new", None)
                assert (table(stream, name), table(stream, other)) == (
                    dict.fromkeys(wanted, row),
                    {},
                )
        assert events(unasked, "changes") == []

    asyncio.run(scenario())


def test_neither_kind_of_change_displaces_the_other(gateway, monkeypatch):
    monkeypatch.setattr(live_data, "ROW_COUNT", 4)

    async def scenario():
        write(gateway, dict.fromkeys("uvwxyz", "1"))
        for key in "zyxwvu":
            write(gateway, {key: None})
        for value in range(10):
            write(gateway, {f"busy/{one}": str(value) for one in range(PAGE_COUNT // 8)})
        write(gateway, {"a": "1"})
        stream = await gateway.ask("admin", "GET /v1/events?changes=true")
        assert set(table(stream, "deletions")) == set("uvwx")
        assert "a" in table(stream, "changes")
        write(gateway, dict.fromkeys("uvw", "back"))
        await settle()
        assert set(table(stream, "deletions")) == set("xyz")

    asyncio.run(scenario())


@pytest.mark.parametrize("later_count", [0, USUAL_LIMITS.forget_count])
@pytest.mark.parametrize("name", [b"att", b"attic/pin"])
def test_a_forgotten_value_leaves_the_list(gateway, name, later_count):
    async def scenario():
        gateway.client.run(Forget(name=b"safe/", is_prefix=True))
        for value in ("1234", "5678"):
            write(gateway, {"attic/pin": value})
        stream = await gateway.ask("writer", "GET /v1/events?changes=true")
        gateway.client.run(Forget(name=b"safe/", is_prefix=True))
        await settle()
        assert len(events(stream, "changes")) == 1
        assert table(stream, "changes") == {"attic/pin": ("1234", "5678")}
        for one in (name, *[b"safe/"] * later_count):
            gateway.client.run(Forget(name=one, is_prefix=True))
        await settle()
        assert table(stream, "changes") == {}

    asyncio.run(scenario())


def test_a_row_goes_if_a_full_history_has_lost_a_later_change_of_its_key(gateway):
    gateway.client.machine._history.limits = USUAL_LIMITS._replace(chains_bytes=2000)

    async def scenario():
        write(gateway, {"large": "x" * 3000, "small": "1"})
        stream = await gateway.ask("admin", "GET /v1/events?changes=true")
        assert set(table(stream, "changes")) == {"large", "small"}
        write(gateway, {"large": None})
        await settle()
        assert table(stream, "changes") == {"small": (None, "1")}
        assert len([one for one in events(stream, "changes") if one.get("reset")]) == 2

    asyncio.run(scenario())


def test_the_list_is_read_anew_after_an_outage_and_in_another_cluster(gateway):
    async def scenario():
        stream = await gateway.ask("writer", "GET /v1/events?changes=true")
        gateway.client.is_stale = True
        await settle()
        stale = "The gateway cannot read them: the cluster does not answer."
        assert events(stream, "changes")[-1]["stale"] == stale
        gateway.client.is_stale = False
        await settle()
        gateway.epoch = object()
        await settle()
        resets = [one["stale"] for one in events(stream, "changes") if one.get("reset")]
        assert resets == ["", "", ""]

    asyncio.run(scenario())


def test_long_values_are_sent_from_near_their_first_difference(gateway):
    async def scenario():
        for end in ("1", "2"):
            write(gateway, {"long": "€" * 500 + "a" + end, "early": end + "x" * 500})
        stream = await gateway.ask("admin", "GET /v1/events?changes=true")
        assert table(stream, "changes") == {
            "long": (f"…{'€' * 10}a1", f"…{'€' * 10}a2"),
            "early": (f"1{'x' * 99}…", f"2{'x' * 99}…"),
        }

    asyncio.run(scenario())


@pytest.mark.parametrize("error", OUTAGES)
@pytest.mark.parametrize("path", ["/v1/kv/a", "/client/read/a", "/v1/ttl/a"])
def test_an_error_of_an_outage_has_a_summary_without_addresses(cluster, http, path, error):
    cluster.client.failure = error
    problem = http.get(path).json()
    assert problem["detail"] == str(error)
    assert problem["summary"] == "the cluster does not answer."


def test_a_plain_reason_gets_no_summary(cluster, http):
    cluster.client.failure = Unavailable("no leader (an election is running)")
    assert "summary" not in http.get("/v1/kv/a").json()


@pytest.mark.parametrize("error", OUTAGES)
def test_an_old_table_names_no_address(gateway, monkeypatch, error):
    async def fail(_client, _call):
        raise error

    async def scenario():
        stream = await gateway.ask("writer", "GET /v1/events?changes=true")
        monkeypatch.setattr(last_changes, "make_async_call", fail)
        await settle()
        stale = "The gateway cannot read them: the cluster does not answer."
        assert events(stream, "changes")[-1]["stale"] == stale

    asyncio.run(scenario())
