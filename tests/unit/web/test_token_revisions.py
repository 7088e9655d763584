"""A token that may only read gets no value that was replaced before the gateway knew it."""

from types import SimpleNamespace

import pytest

from raftpi.client.core.watching.watch_state import WatchEvent
from raftpi.command import Delete, Put
from raftpi.config.token_file import Token
from raftpi.coordination import KeyChange
from raftpi.errors import Unavailable
from raftpi.web.token_revisions import EarlierValues, TokenRevisions
from raftpi.web.watches import Changes
from tests.support.fake_cluster import FakeClient
from tests.support.instant_loop import instantly
from tests.unit.web.guarded import USERS, GuardedGateway
from tests.unit.web.test_watches import settle

WATCH = "GET /v1/watch?prefix=attic/&after=10"
GUEST = Token(name="guest", role="read", sha256="0" * 64)


def write(client, *values):
    for value in values:
        client.write(Put(b"attic/code", value) if value else Delete(b"attic/code"))


async def read_token_file(gateway):
    """Do what the running gateway does every second."""
    tokens = gateway.app._tokens
    tokens.refresh()
    gateway.application.state.token_revisions.follow(tokens.tokens)
    await settle()


@pytest.mark.parametrize("later", [None, b"staple"])
@pytest.mark.parametrize(
    ("user", "may_write"),
    [("viewer", False), ("reader", False), ("writer", True), ("admin", True)],
)
@instantly
async def test_only_who_may_write_gets_an_earlier_value(tmp_path, user, may_write, later):
    gateway = GuardedGateway(tmp_path)
    write(gateway.client, b"hunter2", later)
    gateway.client.write(Put(b"attic/light", b"on"))
    await read_token_file(gateway)
    stream = await gateway.ask(user, WATCH)
    assert b"attic/light" in stream.body
    assert (b"hunter2" in stream.body, b"event: reset" in stream.body) == (may_write, not may_write)
    write(gateway.client, b"next")
    await settle()
    assert b'event: change\ndata: {"revision":14' in stream.body


@instantly
async def test_a_known_token_misses_no_change_but_new_rights_begin_anew(tmp_path):
    gateway = GuardedGateway(tmp_path)
    write(gateway.client, b"first")
    await read_token_file(gateway)
    write(gateway.client, b"second", b"third")
    gateway.set_users(USERS | {"other": 'role = "read"'})
    await read_token_file(gateway)
    known, new = await gateway.ask("reader", WATCH), await gateway.ask("other", WATCH)
    assert (known.body.count(b"event: change"), b"reset" in known.body) == (3, False)
    assert [value in new.body for value in (b"first", b"second", b"third")] == [False, False, True]


@instantly
async def test_a_token_that_comes_back_is_new(tmp_path):
    gateway = GuardedGateway(tmp_path)
    await read_token_file(gateway)
    gateway.set_users({"admin": USERS["admin"]})
    await read_token_file(gateway)
    write(gateway.client, b"hunter2", b"staple")
    gateway.set_users(USERS)
    stream = await gateway.ask("reader", WATCH)
    assert (b"hunter2" in stream.body, b"staple" in stream.body) == (False, True)


@instantly
async def test_a_long_poll_does_not_end_at_an_earlier_value(tmp_path):
    gateway = GuardedGateway(tmp_path)
    write(gateway.client, b"hunter2", b"staple")
    advance = gateway.client._advance

    def in_parts(state):
        """Answer as a node does whose answer is full after the first change."""
        if state.after == 10:
            state.add_changes(changes_up_to(11).events, 11)
        else:
            advance(state)

    gateway.client._advance = in_parts
    polls = [
        await gateway.ask(user, "GET /v1/kv/attic/code?after=10") for user in ("reader", "writer")
    ]
    assert [poll.body for poll in polls] == [b"staple", b"hunter2"]


def changes_up_to(revision):
    change = KeyChange(key=b"attic/code", value=b"hunter2", revision=11)
    return Changes((WatchEvent(revision=11, changes=(change,)),), revision, is_stale=False)


@instantly
async def test_a_value_counts_as_earlier_while_the_revision_is_unknown():
    client = FakeClient()

    async def fail(*_):
        raise Unavailable("no quorum")

    run, client._pool.run = client._pool.run, fail
    earlier = EarlierValues(TokenRevisions(client), GUEST)
    assert await earlier.are_in(changes_up_to(11))
    client._pool.run = run
    assert not await earlier.are_in(changes_up_to(11))


@instantly
async def test_a_new_installation_with_lower_revisions_is_asked_again():
    client, epoch = FakeClient(), SimpleNamespace(is_over=False)

    async def begin(_call, state, _timeout_us):
        state.begin_after(10 if epoch.is_over else 5_000, None if epoch.is_over else epoch)

    client._pool.run = begin
    earlier = EarlierValues(TokenRevisions(client), GUEST)
    assert await earlier.are_in(changes_up_to(11))
    epoch.is_over = True
    assert not await earlier.are_in(changes_up_to(11))
