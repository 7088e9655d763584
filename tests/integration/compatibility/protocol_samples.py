"""Samples of messages between nodes, of requests and replies, and of log entries.

They are created by `internals.make`, so a renamed class or field changes nothing here.
"""

from typing import Any

from tests.integration.compatibility.internals import ENTRY_KINDS, make

# The largest number that any field may have.
LARGE = 2**64 - 1
ANY_BYTES = bytes(range(256))

TIMING = make("timing", heartbeat_us=50_000, min_us=150_000, max_us=300_000)


def member(replica_id: int, node_id: int, name: str, **flags: object) -> Any:
    """Return a member of a cluster, which has a vote unless `flags` say otherwise."""
    usual = {
        "voter": True,
        "outgoing": False,
        "joining": False,
        "replaces": 0,
        "cleared_doubt_id": 0,
    }
    values = {"replica_id": replica_id, "node_id": node_id, "name": name}
    return make("member", **values, **(usual | flags))


def configuration(
    *members: Any,
    cluster_id: int = 9,
    lease_reads: bool = False,
    machine: bytes = b"",
    replaced: tuple[int, ...] = (),
) -> Any:
    """Return a configuration with these members."""
    return make(
        "configuration",
        cluster_id=cluster_id,
        members=members,
        timing=TIMING,
        lease_reads=lease_reads,
        machine=machine,
        replaced=replaced,
    )


def entry(kind: str, command: bytes = b"", configuration: Any = None, index: int = 1) -> Any:
    """Return a log entry of term 1."""
    values = {"kind": ENTRY_KINDS[kind], "command": command, "configuration": configuration}
    return make("entry", index=index, term=1, **values)


THREE = configuration(
    member(11, 1, "pi1"),
    member(12, 2, "pi2"),
    member(13, 3, "pi3"),
)
# Members in every state that there is, each field with another value than the usual one.
CHANGING = configuration(
    member(11, 1, "pi1", outgoing=True),
    member(12, 2, "pi2", voter=False, outgoing=True),
    member(13, 3, "pi3", voter=False),
    member(14, 3, "pi3", voter=False, joining=True, replaces=13),
    member(LARGE, 65_535, "küche", cleared_doubt_id=LARGE),
    cluster_id=LARGE,
    lease_reads=True,
    machine=b"\x81\xa9key_bytes\x40",
)
NOBODY = configuration(cluster_id=0)
ENTRIES = (
    entry("no-op", index=6),
    entry("command", b"set", index=7),
    entry("command", b"", index=8),
    entry("configuration", configuration=CHANGING, index=9),
    entry("command", ANY_BYTES * 20, index=10),
)


def _snapshot(index: int, configuration: Any) -> Any:
    return make("snapshot", index=index, term=1, configuration_index=1, configuration=configuration)


def _message(kind: str, *, cluster_id: int = 9, **values: object) -> tuple[int, Any]:
    return cluster_id, make(kind, sender=11, receiver=12, **values)


MESSAGES: dict[str, object] = {
    "request pre-vote": _message("request pre-vote", term=2, last_index=3, last_term=1),
    "request pre-vote, large numbers": _message(
        "request pre-vote", cluster_id=LARGE, term=LARGE, last_index=LARGE, last_term=LARGE
    ),
    "request pre-vote response, granted": _message(
        "request pre-vote response", term=2, granted=True
    ),
    "request pre-vote response, refused": _message(
        "request pre-vote response", term=2, granted=False
    ),
    "request vote": _message("request vote", term=2, last_index=3, last_term=1, transfer=False),
    "request vote, transfer of the leadership": _message(
        "request vote", term=2, last_index=300, last_term=1, transfer=True
    ),
    "request vote response, granted": _message("request vote response", term=2, granted=True),
    "request vote response, refused": _message("request vote response", term=2, granted=False),
    "append entries, none": _message(
        "append entries", term=2, previous=5, previous_term=1, committed=4, entries=()
    ),
    "append entries, one of each kind": _message(
        "append entries", term=2, previous=5, previous_term=1, committed=4, entries=ENTRIES
    ),
    "append entries response, accepted": _message(
        "append entries response",
        term=2,
        success=True,
        match=70_000,
        rejected=0,
        conflict=0,
        conflict_term=0,
        doubt_id=0,
    ),
    "append entries response, rejected and in doubt": _message(
        "append entries response",
        term=2,
        success=False,
        match=0,
        rejected=8,
        conflict=6,
        conflict_term=1,
        doubt_id=LARGE,
    ),
    "heartbeat": _message("heartbeat", term=2, round=300, committed=4, leader_committed=5),
    "heartbeat response, healthy disk": _message(
        "heartbeat response", term=2, round=300, healthy=True, doubt_id=0
    ),
    "heartbeat response, slow disk and in doubt": _message(
        "heartbeat response", term=2, round=LARGE, healthy=False, doubt_id=7
    ),
    "timeout now": _message("timeout now", term=2),
    "hello, of a fresh node": _message(
        "hello",
        cluster_id=0,
        node_id=1,
        name="pi1",
        fresh=True,
        view=0,
        digest=LARGE,
        configuration=None,
        is_member=False,
    ),
    "hello, of a member": _message(
        "hello",
        node_id=1,
        name="küche",
        fresh=False,
        view=9,
        digest=0,
        configuration=THREE,
        is_member=True,
    ),
    "install snapshot, first part": _message(
        "install snapshot", term=2, size=600, offset=0, snapshot=_snapshot(8, THREE), data=ANY_BYTES
    ),
    "install snapshot, nothing left": _message(
        "install snapshot",
        term=2,
        size=600,
        offset=600,
        snapshot=_snapshot(LARGE, CHANGING),
        data=b"",
    ),
    "install snapshot response, installed": _message(
        "install snapshot response", term=2, index=8, offset=600, installed=True, doubt_id=0
    ),
    "install snapshot response, half-way and in doubt": _message(
        "install snapshot response", term=2, index=8, offset=300, installed=False, doubt_id=7
    ),
    "request read index": _message("request read index", term=2, request_id=70_000),
    "request read index response": _message(
        "request read index response", term=2, request_id=70_000, index=5
    ),
    "member report": _message("member report", limit=64_000_000, level=2),
    "member report, that asks for one": _message("member report", limit=0, level=2, asks=True),
    "append entries, of level 2": _message(
        "append entries",
        term=2,
        previous=5,
        previous_term=1,
        committed=4,
        entries=(entry("command of level 2", b"lock", index=6),),
    ),
    "cluster notice": (0, make("cluster notice", node_id=2, cluster_id=LARGE)),
    "commit notice": (9, make("commit notice", node_id=2, term=4, wait_us=31_000_000)),
    "removal notice": (
        0,
        make("removal notice", node_id=2, own="9f86d081884c7d65 0123456789abcdef", heard="f" * 16),
    ),
    "removal notice, empty": (0, make("removal notice", node_id=2, own="", heard="")),
    "link probe": _message("link probe", number=70_000),
    "link probe, answer": _message("link probe", number=5, is_answer=True, offers_to_lead=False),
    "link probe, offer": _message("link probe", number=5, is_answer=True, offers_to_lead=True),
}

REQUESTS: dict[str, object] = {
    "discover": make("discover", request_id=1),
    "discover, large number": make("discover", request_id=LARGE),
    "submit": make("submit", request_id=1, command=ANY_BYTES),
    "submit, empty": make("submit", request_id=1, command=b""),
    "ask": make("ask", request_id=1, query=b"\x92\x01\xc4\x01k"),
    "ask status": make("ask status", request_id=1),
    "transfer, to any node": make("transfer", request_id=1, target=0),
    "transfer, to a certain node": make("transfer", request_id=1, target=65_535),
    "chaos, all of it": make(
        "chaos",
        request_id=1,
        blocked_in=(1, 2),
        blocked_out=(3,),
        delay_ms=20,
        duration_ms=70_000,
        loss_percent=30,
        disk_delay_ms=40,
        disk_is_full=True,
    ),
    "chaos, none": make(
        "chaos",
        request_id=1,
        blocked_in=(),
        blocked_out=(),
        delay_ms=0,
        duration_ms=0,
        loss_percent=0,
        disk_delay_ms=0,
        disk_is_full=False,
    ),
    "identify": make("identify", request_id=1, duration_ms=10_000),
    **{
        f"change members, {verb}": make("change members", request_id=1, verb=verb, node_id=4)
        for verb in ("add", "learn", "remove", "promote", "replace")
    },
    "ask entries": make("ask entries", request_id=1, first=1, last=LARGE),
    "crash": make("crash", request_id=1, down_ms=500),
    "ask timeline": make("ask timeline", request_id=1, index=70_000),
    "watch": make(
        "watch", request_id=1, kind=0, prefix=b"room/", exact=False, after=70_000, wait_ms=30_000
    ),
    "watch, one lock": make(
        "watch", request_id=1, kind=1, prefix=b"heater", exact=True, after=0, wait_ms=0
    ),
    "watch, the locks of a lease": make(
        "watch", request_id=1, kind=1, prefix=b"", exact=False, after=5, wait_ms=0, lease=70_000
    ),
    "watch, lasting keys": make(
        "watch", request_id=1, kind=2, prefix=b"", exact=False, after=5, wait_ms=0
    ),
    "ask state": make(
        "ask state",
        request_id=1,
        kind=0,
        prefix=b"room/",
        exact=False,
        after_name=b"room/a",
        revision=70_000,
    ),
    "renew": make("renew", request_id=1, lease=70_000),
    "finish upgrade": make("finish upgrade", request_id=1),
    "ask for trusted keys": make("ask for trusted keys", request_id=1),
    "end pause": make("end pause", request_id=1),
    "change members, by force": make(
        "change members", request_id=1, verb="remove", node_id=4, force=True
    ),
    "watch, as a stream": make(
        "watch", request_id=1, kind=0, prefix=b"", exact=False, after=5, wait_ms=1, lease=0, more=64
    ),
    "ask for removals": make("ask for removals", request_id=1),
    "ask state, with leases": make(
        "ask state", request_id=1, kind=3, prefix=b"", exact=False, after_name=b"a", revision=5
    ),
}
REQUESTS_FOR_A_CLUSTER = {
    name: REQUESTS[name]
    for name in ("submit", "ask", "renew", "watch", "watch, as a stream", "change members, add")
}
REQUESTS_FOR_SOMEBODY = {"submit": (REQUESTS["submit"], "user jürgen".encode())}

REPLIES: dict[str, object] = {
    "discovery": make(
        "discovery",
        request_id=1,
        node_id=2,
        leader=1,
        committed=70_000,
        members=(
            (1, "pi1", "tcp://10.0.0.1:7201", "tcp://10.0.0.1:7301"),
            (2, "küche", "ipc:///run/raftpi/client", ""),
        ),
        alive=2,
        voters=3,
        condition="running",
    ),
    "discovery, nothing known": make(
        "discovery",
        request_id=1,
        node_id=2,
        leader=0,
        committed=0,
        members=(),
        alive=0,
        voters=0,
        condition="founding",
    ),
    "discovery, with addresses": make(
        "discovery",
        request_id=1,
        node_id=2,
        leader=1,
        committed=70_000,
        members=((1, "pi1", "tcp://pi1.local:7201", "tcp://pi1.local:7301"),),
        alive=2,
        voters=3,
        condition="running",
        addresses=(("pi1.local", "10.0.0.1"), ("pi3.local", "[fd00::3]")),
    ),
    "discovery, with the cluster and its members": make(
        "discovery",
        request_id=1,
        node_id=2,
        leader=1,
        committed=70_000,
        members=((1, "pi1", "tcp://pi1.local:7201", "tcp://pi1.local:7301"),),
        alive=2,
        voters=3,
        condition="running",
        addresses=(),
        cluster_id=LARGE,
        member_ids=(1, 2, 65_535),
    ),
    "discovery, as a refusal": make(
        "discovery",
        request_id=1,
        node_id=2,
        leader=0,
        committed=0,
        members=(),
        alive=0,
        voters=0,
        condition="founding",
        addresses=(),
        cluster_id=0,
        member_ids=(),
        is_refusal=True,
    ),
    "answer": make("answer", request_id=1, body=ANY_BYTES, index=70_000, acks=2, voters=3),
    "answer, empty": make("answer", request_id=1, body=b"", index=0, acks=0, voters=0),
    "answer, long": make("answer", request_id=1, body=b"x" * 5000, index=1, acks=1, voters=1),
    "refused": make("refused", request_id=1, reason="the key is too long"),
    "redirect": make(
        "redirect", request_id=1, leader=0, reason="disk full on küche", alive=1, voters=3
    ),
    "uncertain": make("uncertain", request_id=1, leader=2),
    "refused, for lack of a right": make("refused", request_id=1, reason="no", is_denied=True),
    "stream": make("stream", request_id=1, body=ANY_BYTES, number=300, is_last=True),
}

LOG_ENTRIES: dict[str, object] = {
    "no-op": entry("no-op"),
    "command": entry("command", ANY_BYTES),
    "command, empty": entry("command"),
    "command of level 2": entry("command of level 2", ANY_BYTES),
    "configuration": entry("configuration", configuration=THREE),
    "configuration, members in every state": entry("configuration", configuration=CHANGING),
    "configuration, no members": entry("configuration", configuration=NOBODY),
    "configuration, of a cluster that replaces others": entry(
        "configuration", configuration=configuration(member(11, 1, "pi1"), replaced=(8, LARGE))
    ),
}

PARTS_OF_A_LOG: dict[str, object] = {
    "three entries": make(
        "part of a log",
        cluster_id=LARGE,
        first_index=5,
        last_index=70_000,
        entries=((5, 1, b""), (6, 1, b"set"), (7, 2, ANY_BYTES)),
    ),
    "no entries": make("part of a log", cluster_id=0, first_index=1, last_index=0, entries=()),
}

HISTORY_QUERIES: dict[str, object] = {
    "a key": make("read history", prefix=ANY_BYTES, exact=True),
    "a later page": make(
        "read history", prefix=b"room/", exact=False, after_key=b"room/a", after=70_000
    ),
    "changed keys": make("read changed keys", revision=LARGE, prefixes=(b"room/", b"mode")),
}
CHANGED_KEYS: dict[str, object] = {"two keys": (b"mode", ANY_BYTES), "no keys": ()}
# The time, whether the clock was synchronised, the client key, whether that is an admin key, and
# for whom it acts.
ATTRIBUTIONS: dict[str, object] = {
    "every field": (1_763_000_000, True, "küche", True, "token carla"),
    "unknown": (None, False, "", False, ""),
}
# Its revision, `complete_after`, the limit of a transaction, and whether more pages follow. Then a
# key with its revision, value and changes, and a forget. A change is a revision, the name of its
# kind, and the old value.
HISTORY_PAGES: dict[str, object] = {
    "every kind of change": (
        (LARGE, 4, 65_536, True),
        (
            b"mode",
            70_000,
            ANY_BYTES,
            (
                (5, "created", None),
                (6, "deleted", b"eco"),
                (7, "created", None),
                (8, "got_ttl", b""),
                (9, "lost_ttl", None),
                (70_000, "changed", b"boost"),
            ),
        ),
        (b"room/", True, 4),
    )
}

MACHINE_SETTINGS: dict[str, object] = {
    "machine settings": make(
        "machine settings", key_bytes=64, value_bytes=70_000, session_limit=5, session_window=6
    ),
}
