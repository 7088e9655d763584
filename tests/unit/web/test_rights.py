"""Tokens with rights: every route against every kind of right, and rights that are taken away."""

import asyncio
import json
from pathlib import Path

import pytest

from raftpi.command import Delete, Put
from raftpi.coordination import Lock, Transaction
from raftpi.errors import RaftpiError, Refused, Timeout
from raftpi.kv.leases import unique_id
from raftpi.one_board.report.lock_reads import Holders
from raftpi.web import live_data, token_guard
from tests.support.fake_cluster import CLUSTER_ID, drill_state
from tests.unit.web.guarded import USERS, GuardedGateway
from tests.unit.web.test_watches import settle

ANYBODY = set(USERS)
ADMIN = {"admin"}
UNLIMITED = {"admin", "viewer"}
READ_ALL = {"admin", "viewer", "everything"}
WRITE_ALL = {"admin", "everything"}
READ = READ_ALL | {"reader", "writer"}
WRITE = WRITE_ALL | {"writer"}
WRITE_ANYWHERE = WRITE | {"other"}

KEY_LEASE, LOCK_REQUEST, MIXED_LEASE = 11, 13, 14
LOCK_LEASE, EMPTY_LEASE = unique_id(CLUSTER_ID, 12), unique_id(CLUSTER_ID, 15)
SET = {"op": "set", "key": "attic/a", "value": "2"}
SET_GARDEN = {"op": "set", "key": "garden/a", "value": "2"}

# For each route: its requests as target, body and the users who are let in.
ROUTES = {
    "GET /": [("/", None, ANYBODY | {""})],
    "GET /static/{name:path}": [("/static/main.js", None, ANYBODY | {""})],
    "GET /openapi.json": [("/openapi.json", None, ANYBODY)],
    "GET /healthz": [("/healthz", None, ANYBODY | {""})],
    "GET /healthz/cluster": [("/healthz/cluster", None, ANYBODY | {""})],
    "GET /readyz": [("/readyz", None, ANYBODY)],
    "GET /readyz/node": [("/readyz/node", None, ANYBODY | {""})],
    "GET /client/status": [("/client/status", None, ANYBODY)],
    "GET /client/leader": [("/client/leader", None, ANYBODY)],
    "GET /v1/events": [("/v1/events", None, ANYBODY)],
    "GET /metrics": [("/metrics", None, UNLIMITED)],
    "GET /v1/backup": [("/v1/backup", None, ADMIN)],
    "POST /v1/transfer": [("/v1/transfer", None, ADMIN)],
    "POST /v1/nodes/{node}/identify": [("/v1/nodes/1/identify", None, ADMIN)],
    "GET /v1/drills": [("/v1/drills", None, UNLIMITED)],
    "POST /v1/drills": [("/v1/drills", {"drill": "kill-leader"}, ADMIN)],
    "GET /v1/drills/current": [("/v1/drills/current", None, UNLIMITED)],
    "DELETE /v1/drills/current": [("/v1/drills/current", None, ADMIN)],
    "GET /v1/drills/{drill}": [("/v1/drills/3", None, UNLIMITED)],
    "GET /v1/drills/{drill}.svg": [("/v1/drills/4.svg", None, UNLIMITED)],
    "POST /client/submit": [
        ("/client/submit", {"command": "GET attic/a"}, READ),
        ("/client/submit", {"command": "LIST attic/"}, READ),
        ("/client/submit", {"command": "LIST"}, READ_ALL),
        ("/client/submit", {"command": "SET attic/a 2"}, WRITE),
        ("/client/submit", {"command": "CAS attic/a 1 2"}, WRITE),
        ("/client/submit", {"command": "DEL attic/a"}, WRITE),
        ("/client/submit", SET, WRITE),
        ("/client/submit", {"op": "get", "key_base64": "c2FmZS9waW4="}, READ_ALL),
        ("/client/submit", {"op": "list", "after": "attic/"}, READ_ALL),
    ],
    "GET /client/read/{key:path}": [("/client/read/attic/a", None, READ)],
    "GET /v1/kv": [
        ("/v1/kv?prefix=attic/", None, READ),
        ("/v1/kv?prefix=attic", None, READ_ALL),
        ("/v1/kv", None, READ_ALL),
    ],
    "GET /v1/kv/{key:path}": [
        ("/v1/kv/attic/a", None, READ),
        ("/v1/kv/attic/a?after=0", None, READ),
    ],
    "PUT /v1/kv/{key:path}": [
        ("/v1/kv/attic/a", 2, WRITE),
        ("/v1/kv/attic/a?ttl=10s", 2, WRITE),
        ("/v1/kv/attic/a?lease=keep", 2, WRITE),
        (f"/v1/kv/attic/b?lease={KEY_LEASE}", 2, WRITE),
        (f"/v1/kv/garden/b?lease={KEY_LEASE}", 2, WRITE_ALL),
        (f"/v1/kv/attic/b?lease={MIXED_LEASE}", 2, WRITE_ALL),
    ],
    "DELETE /v1/kv/{key:path}": [("/v1/kv/attic/a", None, WRITE)],
    "GET /v1/ttl/{key:path}": [
        ("/v1/ttl/attic/a", None, READ),
        ("/v1/ttl/attic/m", None, READ),  # its lease also has names below safe/
        ("/v1/ttl/safe/pin", None, READ_ALL),
    ],
    "GET /v1/watch": [
        ("/v1/watch?prefix=attic/&after=0", None, READ),
        ("/v1/watch?prefix=attic", None, READ_ALL),
        ("/v1/watch", None, READ_ALL),
    ],
    "POST /v1/transaction": [
        ("/v1/transaction", {"operations": [SET]}, WRITE),
        ("/v1/transaction", {"operations": [SET, SET_GARDEN]}, WRITE_ALL),
        ("/v1/transaction", {"operations": [{"op": "del", "prefix": "attic/"}]}, WRITE),
        ("/v1/transaction", {"operations": [{"op": "del", "prefix": "attic"}]}, WRITE_ALL),
        ("/v1/transaction", {"operations": [SET], "lease": MIXED_LEASE}, WRITE_ALL),
        ("/v1/transaction", {"conditions": [{"key": "attic/a", "value": "1"}]}, WRITE),
        ("/v1/transaction", {"conditions": [{"key": "safe/pin", "value": "1"}]}, WRITE_ALL),
        ("/v1/transaction", {"conditions": [{"key": "safe/pin", "revision": 1}]}, WRITE_ALL),
        ("/v1/transaction", {"conditions": [{"lock": "safe/door", "token": 1}]}, WRITE_ALL),
    ],
    "GET /v1/history/{key:path}": [
        ("/v1/history/attic/old", None, WRITE),
        ("/v1/history/safe/pin", None, WRITE_ALL),
    ],
    "GET /v1/history": [
        ("/v1/history?prefix=attic/", None, WRITE),
        ("/v1/history?prefix=attic", None, WRITE_ALL),
        ("/v1/history", None, WRITE_ALL),
    ],
    "POST /v1/revert/{key:path}": [
        ("/v1/revert/attic/old", None, WRITE),
        ("/v1/revert/attic/old?dry_run=true", None, WRITE),
    ],
    "POST /v1/revert": [
        ("/v1/revert?prefix=attic/&to=16", None, WRITE),
        ("/v1/revert?prefix=attic&to=16&dry_run=true", None, WRITE_ALL),
    ],
    "POST /v1/forget/{key:path}": [("/v1/forget/attic/old", None, ADMIN)],
    "POST /v1/forget": [("/v1/forget?prefix=attic/", None, ADMIN)],
    "POST /v1/leases": [("/v1/leases?ttl=10s", None, WRITE_ANYWHERE)],
    "POST /v1/leases/{lease}/renew": [
        (f"/v1/leases/{KEY_LEASE}/renew", None, WRITE),
        (f"/v1/leases/{LOCK_LEASE}/renew", None, WRITE),
        (f"/v1/leases/{MIXED_LEASE}/renew", None, WRITE_ALL),
        (f"/v1/leases/{EMPTY_LEASE}/renew", None, WRITE_ANYWHERE),
    ],
    "POST /v1/leases/{lease}/expire": [
        (f"/v1/leases/{KEY_LEASE}/expire", None, WRITE),
        (f"/v1/leases/{LOCK_LEASE}/expire", None, WRITE),
        (f"/v1/leases/{MIXED_LEASE}/expire", None, WRITE_ALL),
        (f"/v1/leases/{EMPTY_LEASE}/expire", None, WRITE_ANYWHERE),
    ],
    "DELETE /v1/leases/{lease}": [
        (f"/v1/leases/{KEY_LEASE}", None, WRITE),
        (f"/v1/leases/{LOCK_LEASE}", None, WRITE),
        (f"/v1/leases/{MIXED_LEASE}", None, WRITE_ALL),
        (f"/v1/leases/{EMPTY_LEASE}", None, WRITE_ANYWHERE),
    ],
    "GET /v1/locks": [("/v1/locks?prefix=attic/", None, READ), ("/v1/locks", None, READ_ALL)],
    "GET /v1/locks/{name:path}": [("/v1/locks/attic/fan", None, READ)],
    "POST /v1/locks/{name:path}": [
        ("/v1/locks/attic/fan", {"lease": EMPTY_LEASE}, WRITE),
        ("/v1/locks/attic/fan", {"lease": MIXED_LEASE}, WRITE_ALL),
    ],
    "DELETE /v1/locks/{name:path}": [
        (f"/v1/locks/attic/fan?lease={LOCK_LEASE}&request={LOCK_REQUEST}", None, WRITE),
        (f"/v1/locks/attic/fan?lease={MIXED_LEASE}&request={LOCK_REQUEST}", None, WRITE_ALL),
    ],
}


def filled(directory: Path) -> GuardedGateway:
    gateway = GuardedGateway(directory)
    gateway.cluster.publish_healthy()
    gateway.cluster.drills.state = drill_state("ended", "safe/drill")
    gateway.cluster.feed.drill = gateway.cluster.drills.current
    mixed = (Put(key=b"attic/m", value=b"1"), Put(key=b"safe/pin", value=b"safe/value"))
    for command in (
        Transaction(ttl_ms=10_000, operations=(Put(key=b"attic/a", value=b"1"),)),
        Transaction(ttl_ms=10_000),
        Lock(name=b"attic/fan", lease=LOCK_LEASE),
        Transaction(ttl_ms=10_000, operations=mixed),
        Transaction(ttl_ms=10_000),
        Lock(name=b"safe/door", lease=MIXED_LEASE),
        Transaction(
            operations=(Put(key=b"attic/old", value=b"1"), Put(key=b"safe/old", value=b"1"))
        ),
        Transaction(operations=(Delete(key=b"attic/old"), Delete(key=b"safe/old"))),
    ):
        gateway.client.run(command)
    return gateway


def test_every_route_has_a_row(tmp_path: Path) -> None:
    routes = GuardedGateway(tmp_path).application.routes
    found = {f"{method} {route.path}" for route in routes for method in route.methods - {"HEAD"}}
    assert found == set(ROUTES)


@pytest.mark.parametrize("route", ROUTES)
def test_a_route_lets_in_only_those_with_the_right(route: str, tmp_path: Path) -> None:
    async def scenario() -> None:
        method = route.split(maxsplit=1)[0]
        for target, body, allowed in ROUTES[route]:
            gateway = filled(tmp_path)
            for user in sorted({*USERS, ""} - allowed):
                before = gateway.client.index
                for one in (method, "HEAD") if method == "GET" else (method,):
                    answer = await gateway.ask(user, f"{one} {target}", body)
                    assert answer.status == (403 if user else 401), (user, target, body)
                    assert b"safe/value" not in answer.body
                assert gateway.client.index == before
                assert not gateway.client.renewed + gateway.client.calls
            for user in sorted(allowed):
                gateway = gateway if method == "GET" else filled(tmp_path)
                answer = await gateway.ask(user, f"{method} {target}", body)
                # 404: a drill without a report. 501: this gateway cannot make backups.
                unusual = {"/v1/drills/4.svg": 404, "/v1/backup": 501}
                statuses = (200, 202, 412, unusual.get(target))
                assert answer.status in statuses, (user, target, body, answer.body)
                assert user in READ_ALL or b"safe/" not in answer.body

    asyncio.run(scenario())


@pytest.mark.parametrize(
    ("spelled", "key"),
    [
        ("attic/../safe/pin", b"attic/../safe/pin"),
        ("attic%2F..%2Fsafe%2Fpin", b"attic/../safe/pin"),
        ("attic//a", b"attic//a"),
        ("attic/%FF%00%0A", b"attic/\xff\0\n"),
        ("safe/../attic/a", None),
        ("attic%252Fa", None),
        ("/attic/a", None),
        ("./attic/a", None),
        ("attic", None),
        ("attic2/a", None),
        ("ATTIC/a", None),
        ("%0Aattic/a", None),
        ("*", None),
        ("", None),
    ],
)
def test_odd_keys_open_nothing(tmp_path: Path, spelled: str, key: bytes | None) -> None:
    async def scenario() -> None:
        gateway = filled(tmp_path)
        written = await gateway.ask("writer", f"PUT /v1/kv/{spelled}", 7)
        read = await gateway.ask("writer", f"GET /v1/kv/{spelled}")
        listed = await gateway.ask("writer", f"GET /v1/kv?prefix={spelled}")
        assert {written.status, read.status, listed.status} == {200 if key else 403}
        items = json.loads((await gateway.ask("admin", "GET /v1/kv")).body)["items"]
        changed = [item for item in items if item["value"] == "7"]
        assert len(changed) == bool(key)
        if key and key.isascii():
            assert changed[0]["key"] == key.decode()

    asyncio.run(scenario())


def test_a_refusal_names_the_right_also_in_the_journal(tmp_path: Path) -> None:
    async def scenario() -> None:
        gateway = filled(tmp_path)
        answers = [
            await gateway.ask("reader", "PUT /v1/kv/attic/a", 2, if_none_match="*"),
            await gateway.ask("reader", "GET /v1/kv/safe/%0Apin"),
            await gateway.ask("writer", f"DELETE /v1/leases/{MIXED_LEASE}"),
        ]
        assert (
            answers[0].detail == "the token reader has no right to write 'attic/a' (refused by pi1)"
        )
        assert answers[1].detail.startswith("the token reader has no right to read 'safe/\\npin'")
        assert "safe" not in answers[2].detail
        assert gateway.lines.texts == [
            f"pi1 rejected a request from 10.0.0.9: {answer.detail}" for answer in answers
        ]
        for _ in range(100):
            await gateway.ask("reader", "GET /v1/kv/safe/pin")
        assert len(gateway.lines.texts) < 50

    asyncio.run(scenario())


@pytest.mark.parametrize(
    ("failure", "lease", "status"),
    [(Refused("too old"), KEY_LEASE, 403), (Timeout("late"), KEY_LEASE, 503), (None, 99, 404)],
)
def test_a_lease_that_cannot_be_described_is_not_used(
    tmp_path: Path, failure: RaftpiError | None, lease: int, status: int
) -> None:
    async def scenario() -> None:
        gateway = filled(tmp_path)
        before = gateway.client.index
        for request in (
            f"DELETE /v1/leases/{lease}",
            f"POST /v1/leases/{lease}/renew",
            f"POST /v1/leases/{lease}/expire",
        ):
            gateway.client.failure = failure
            assert (await gateway.ask("writer", request)).status == status
        assert (gateway.client.index, gateway.client.renewed) == (before, [])

    asyncio.run(scenario())


@pytest.fixture
def without_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("PAUSE_S", "ROW_PAUSE_S", "LOCKS_S"):
        monkeypatch.setattr(live_data, name, 0)


def test_the_services_are_only_for_tokens_that_may_read_them(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr("raftpi.web.live_services.PERIOD_S", 0)

    async def scenario() -> None:
        gateway = filled(tmp_path)
        early = {user: await gateway.ask(user, "GET /v1/events") for user in USERS}
        gateway.client.holders = Holders({}, frozenset(["boiler"]), 0)
        await settle()
        gateway.cluster.publish_healthy()
        late = {user: await gateway.ask(user, "GET /v1/events") for user in USERS}
        await settle()
        for streams in (early, late):
            assert {user for user in USERS if b"boiler" in streams[user].body} == READ_ALL

    asyncio.run(scenario())


@pytest.mark.usefixtures("without_pauses")
@pytest.mark.parametrize(
    ("prefix", "found"),
    [("att", {"attic/a", "attic/new"}), ("attic/n", {"attic/new"}), ("s", set())],
)
def test_a_filter_adds_nothing_to_the_rights(tmp_path, prefix, found) -> None:
    async def scenario() -> None:
        gateway = filled(tmp_path)
        stream = await gateway.ask("writer", f"GET /v1/events?prefix={prefix}")
        for name in (b"attic/new", b"safe/new"):
            gateway.client.write(Put(key=name, value=b"1"))
        await settle()
        names = {"attic/a", "attic/new", "safe/pin", "safe/new"}
        assert {name for name in names if f'"{name}"'.encode() in stream.body} == found

    asyncio.run(scenario())


@pytest.mark.usefixtures("without_pauses")
def test_each_dashboard_gets_only_what_its_token_may_read(tmp_path: Path) -> None:
    async def scenario() -> None:
        gateway = filled(tmp_path)
        streams = {user: await gateway.ask(user, "GET /v1/events") for user in USERS}
        for name in (b"attic/new", b"safe/new", b"cellar/new", b"garden/new"):
            gateway.client.write(Put(key=name, value=b"1"))
            gateway.client.run(Lock(name=name + b"-lock", lease=EMPTY_LEASE))
        gateway.cluster.drills.state = drill_state("fault", "safe/next-drill")
        gateway.cluster.publish_healthy()
        await settle()
        attic = {"attic/a", "attic/fan", "attic/new", "attic/new-lock"}
        other = {"cellar/new", "garden/new", "garden/new-lock"}
        every = attic | other | {"safe/pin", "safe/value", "safe/door", "safe/new", "safe/new-lock"}
        drills = {"safe/drill", "safe/next-drill"}
        assert {
            user: {name for name in every | drills if f'"{name}"'.encode() in stream.body}
            for user, stream in streams.items()
        } == {
            "admin": every | drills,
            "viewer": every | drills,
            "everything": every,
            "reader": attic,
            "writer": attic,
            "other": other,
            "nothing": set(),
        }

    asyncio.run(scenario())


@pytest.mark.usefixtures("without_pauses")
@pytest.mark.parametrize("is_quiet", [False, True])
@pytest.mark.parametrize(
    ("users", "status"), [({}, 401), ({"reader": 'role = "limited"\nread = ["attic/x"]'}, 403)]
)
def test_rights_that_are_taken_away_end_what_is_open(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, users: dict, status: int, is_quiet: bool
) -> None:
    monkeypatch.setattr(token_guard, "TOKEN_S", 0.01 if is_quiet else 3600)

    async def scenario() -> None:
        gateway = filled(tmp_path)
        index = gateway.client.index
        targets = ("/v1/watch?prefix=attic/", "/v1/events", f"/v1/kv/attic/a?after={index}")
        opened = [await gateway.ask("reader", f"GET {target}") for target in targets]
        assert not any(one.is_complete for one in opened)
        gateway.set_users(users)
        if not is_quiet:
            gateway.client.write(Put(key=b"attic/a", value=b"too late"))
        await asyncio.wait_for(asyncio.gather(*gateway.tasks), 20)
        assert [(one.status, one.is_complete) for one in opened] == [
            (200, True),
            (200, True),
            (status, True),
        ]
        assert not any(b"too late" in one.body for one in opened)
        assert gateway.application.state.watches.request_count == 0

    asyncio.run(scenario())


def test_a_long_poll_is_answered_if_its_right_is_still_there(tmp_path: Path) -> None:
    async def scenario() -> None:
        gateway = filled(tmp_path)
        stream = await gateway.ask("writer", "GET /v1/watch?prefix=attic/")
        poll = await gateway.ask("reader", f"GET /v1/kv/attic/a?after={gateway.client.index}")
        gateway.set_users(USERS | {"reader": 'role = "limited"\nread = ["attic/a"]'})
        gateway.client.write(Put(key=b"attic/a", value=b"new"))
        await asyncio.wait_for(gateway.tasks[1], 20)
        assert (poll.status, poll.body) == (200, b"new")
        assert b"new" in stream.body
        assert not stream.is_complete

    asyncio.run(scenario())
