"""`history`, `revert` and `forget` of both clients, with a real state machine."""

import pytest

from raftpi.client import Delete, Put
from raftpi.coordination import Transaction
from raftpi.errors import Refused, UsageError
from raftpi.history import ReadHistory, pack_history_query, unpack_history_page
from raftpi.kv import history_reads
from raftpi.transport.client_protocol import CommandRequest, QueryRequest


@pytest.fixture(autouse=True)
def _short_pages(monkeypatch):
    monkeypatch.setattr(history_reads, "PAGE_COUNT", 4)


def content(client):
    return {entry.key_text: entry.text for entry in client.list()}


def before(cluster, kind, action):
    """Call `action` before the leader handles each request of this kind."""

    def script(_node, request):
        return action() if isinstance(request, kind) else None

    cluster.nodes[cluster.leader].script = script


def test_the_pages_of_a_prefix_show_one_revision_in_its_order(cluster, client):
    revisions = [client.put(f"room/{number % 7}", str(number)) for number in range(20)]

    def write():
        cluster.put(b"room/6", b"%d" % cluster.index)

    before(cluster, QueryRequest, write)
    found = client.history("room/", prefix=True)
    assert [change.revision for change in found.changes] == [*revisions, found.revision]
    assert found.complete_after < revisions[0]


def test_a_limit_leaves_the_newest_changes_and_does_not_look_complete(client):
    revisions = [client.put(f"room/{-number % 7}", str(number)) for number in range(20)]
    found = client.history("room/", prefix=True, limit=3)
    assert [change.revision for change in found.changes] == revisions[-3:]
    assert found.complete_after == revisions[-4]


def test_revert_undoes_the_last_change_and_names_the_others_of_its_transaction(client):
    client.put("heating", "21")
    together = client.transaction([Put("heating", "30"), Put("mode", "boost")])
    client.put("heating", "30")
    planned = client.revert("heating", dry_run=True)
    assert (planned.revision, content(client)["heating"]) == (0, "30")
    done = client.revert("heating")
    assert [(one.key, one.old_value, one.value) for one in done.changes] == [
        (b"heating", b"30", b"21")
    ]
    assert (done.changes, done.to, done.other_keys) == (planned.changes, together - 1, (b"mode",))
    assert client.get("heating").revision == done.revision
    assert content(client) == {"heating": "21", "mode": "boost"}
    assert client.revert("heating").changes[0].value == b"30"


def test_a_prefix_goes_back_in_one_transaction(cluster, client):
    client.transaction([Put(f"room/{name}", "1") for name in "abcde"])
    to = client.put("room/steady", "t", ttl_s=100)
    wanted = content(client) | {"other": "2", "room/sensor": "t"}
    client.transaction([Put("room/a", "2"), Delete("room/b"), Put("room/c", "2")])
    client.transaction([Put("room/c", "1"), Put("room/new", "2"), Put("other", "2")])
    client.put("room/sensor", "t", ttl_s=100)
    count = len(cluster.applied)
    done = client.revert("room/", prefix=True, to=to)
    assert [one.key for one in done.changes] == [b"room/a", b"room/b", b"room/new"]
    assert (content(client), done.keys_with_ttl) == (wanted, (b"room/sensor",))
    again = client.revert("room/", prefix=True, to=to)
    assert (again.revision, again.changes, len(cluster.applied)) == (0, (), count + 1)


def too_many_changes(client):
    for number in range(11):
        client.put("room/a", str(number))


def ttl_then(client):
    revision = client.put("room/a", "2", ttl_s=100)
    client.put("room/a", "3")
    return revision


def deleted_with_ttl_then(client):
    revision = client.put("room/a", "2", ttl_s=100)
    client.delete("room/a")
    client.put("room/a", "3")
    return revision


def ttl_now(client):
    client.put("room/a", "2", ttl_s=100)


def too_many_keys(client):
    client.transaction([Put(f"room/{number}", "") for number in range(501)])


def too_many_bytes(client):
    client.put("room/a", bytes(600_000))
    revision = client.put("room/b", bytes(600_000))
    client.delete_prefix("room/")
    return revision


def forgotten(client):
    client.put("room/a", "2")
    client.forget("room/a")


@pytest.mark.parametrize(
    ("change", "text"),
    [
        (too_many_changes, "reaches back only to revision .*restore --prefix"),
        (forgotten, "reaches back only to revision .*restore --prefix"),
        (too_many_keys, "holds 500 keys .*restore --prefix"),
        (too_many_bytes, "and 1048576 bytes.*restore --prefix"),
        (ttl_now, "had a TTL at that revision: 'room/a'$"),
        (ttl_then, "had a TTL at that revision: 'room/a'$"),
        (deleted_with_ttl_then, "had a TTL at that revision: 'room/a'$"),
        (lambda _: 10**6, "there is no revision 1000000 yet"),
    ],
)
@pytest.mark.parametrize("dry_run", [False, True])
def test_a_revert_that_cannot_be_whole_changes_nothing(cluster, client, change, text, dry_run):
    first = client.transaction([Put("room/a", "1"), Put("room/z", "1")])
    to = change(client) or first
    client.put("room/z", "2")
    count = len(cluster.applied)
    with pytest.raises(Refused, match=text):
        client.revert("room/", prefix=True, to=to, dry_run=dry_run)
    assert len(cluster.applied) == count


def test_a_gap_on_a_later_page_counts(cluster, client):
    to = client.transaction([Put(f"room/{name}", "1") for name in "abcdez"])
    lost = client.transaction([Put(f"room/{name}", "2") for name in "abcdez"])
    for number in range(10):
        client.put("room/z", f"new {number}")
    query = pack_history_query(ReadHistory(prefix=b"room/", exact=False))
    first_page = unpack_history_page(cluster.machine.query(query))
    assert first_page.has_more
    assert first_page.complete_after < to
    assert client.history("room/", prefix=True).complete_after == lost
    wanted = content(client)
    with pytest.raises(Refused, match=f"reaches back only to revision {lost},"):
        client.revert("room/", prefix=True, to=to)
    assert content(client) == wanted
    client.revert("room/", prefix=True, to=lost)
    assert content(client) == wanted | {"room/z": "2"}


def test_a_new_key_is_deleted_also_if_its_prefix_was_forgotten_before(client):
    client.put("room/a", "1")
    to = client.forget("room/", prefix=True)
    client.put("room/a", "2")
    client.put("room/new", "1")
    client.revert("room/", prefix=True, to=to)
    assert content(client) == {"room/a": "1"}


def test_the_last_change_of_a_key_with_a_ttl_is_refused_by_name(client):
    client.put("sensor", "1", ttl_s=100)
    with pytest.raises(Refused, match="a TTL at that revision: 'sensor'"):
        client.revert("sensor")
    client.delete("sensor")
    with pytest.raises(Refused, match="Deleted keys with a TTL do not come back"):
        client.revert("sensor")


@pytest.mark.parametrize(("name", "prefix"), [("one-board/pump/wish", False), ("o", True)])
def test_no_key_of_a_service_is_reverted(client, name, prefix):
    to = client.put("other", "1")
    client.put("one-board/pump/wish", "stop")
    with pytest.raises(Refused, match="never reverted: 'one-board/pump/wish'"):
        client.revert(name, prefix=prefix, to=to)
    assert content(client)["one-board/pump/wish"] == "stop"


@pytest.mark.parametrize(("written", "expected"), [(b"30", "21"), (b"25", "25")])
def test_a_revert_overwrites_no_change_but_outlasts_a_periodic_writer(
    cluster, client, written, expected
):
    client.put("heating", "21")
    client.put("heating", "30")
    writes = [written]

    def write():
        if writes:
            cluster.run(Transaction(operations=(Put(b"heating", writes.pop()),)))

    before(cluster, CommandRequest, write)
    if expected == "21":
        client.revert("heating")
    else:
        with pytest.raises(Refused, match="because 'heating' was written meanwhile"):
            client.revert("heating")
    assert content(client) == {"heating": expected}


@pytest.mark.parametrize(
    ("name", "text"), [("room/", "revert it as a prefix"), ("romo/a", "there is no key 'romo/a'")]
)
def test_a_revert_of_a_mistyped_key_is_refused(client, name, text):
    to = client.put("room/a", "1")
    client.put("room/a", "2")
    with pytest.raises(Refused, match=text):
        client.revert(name, to=to)


def test_a_ttl_that_was_given_by_mistake_is_undone_when_the_key_is_gone(client):
    client.put("heating", "21")
    client.put("heating", "22", ttl_s=100)
    client.delete("heating")
    client.revert("heating")
    assert content(client) == {"heating": "21"}


def test_a_forget_leaves_the_way_back_for_later_changes_of_its_prefix(client):
    client.put("site/password", "old")
    client.put("site/password", "new")
    to = client.put("site/heating", "21")
    client.put("site/heating", "30")
    client.forget("site/password")
    client.forget("site/mistyped")
    client.revert("site/", prefix=True, to=to)
    assert content(client) == {"site/password": "new", "site/heating": "21"}
    with pytest.raises(
        Refused, match=r"'site/password' after revision \d+: its old values were forgotten"
    ):
        client.revert("site/password")


def test_forget_leaves_the_present_value(client):
    client.put("wifi", "old")
    client.put("wifi", "new")
    revision = client.forget("wifi")
    found = client.history("wifi")
    assert (found.changes, [one.revision for one in found.forgotten]) == ((), [revision])
    assert content(client) == {"wifi": "new"}


@pytest.mark.parametrize(
    ("call", "text"),
    [
        (lambda client: client.history(""), "the key is empty"),
        (lambda client: client.history("k", limit=0), "at least 1"),
        (lambda client: client.history("", prefix="room/"), "True or False"),
        (lambda client: client.revert("", prefix=True, to=5), "an empty prefix"),
        (lambda client: client.revert("room/", prefix=True), "name the revision"),
        (lambda client: client.revert("k", to=-1), "no revision"),
        (lambda client: client.revert("k", to="5"), "whole number"),
        (lambda client: client.forget("", prefix=True), "an empty prefix"),
    ],
)
def test_wrong_arguments_are_refused(client, call, text):
    with pytest.raises(UsageError, match=text):
        call(client)
