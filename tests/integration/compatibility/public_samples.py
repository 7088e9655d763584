"""Samples of the public types: commands, results, queries and statuses."""

from dataclasses import replace

from raftpi.command import (
    CompareAndSwap,
    Delete,
    Get,
    Item,
    List,
    Listing,
    Malformed,
    NotWritten,
    Operation,
    Put,
    SessionExpired,
    Stamp,
    Written,
)
from raftpi.coordination import (
    Changed,
    ConditionFailed,
    DeletePrefix,
    DescribeLease,
    EndLease,
    ExpireLeases,
    ExtendedCommand,
    Forget,
    KeyChange,
    LeasedKey,
    LeaseState,
    ListLeases,
    Lock,
    LockIsHeld,
    LockRequested,
    LockState,
    NoLease,
    RaiseLevel,
    RevisionIs,
    StatePage,
    Transaction,
    Unlock,
    ValueIs,
    Watched,
)
from raftpi.status import (
    CommitStatus,
    EntryTimes,
    NodeStatus,
    PeerStatus,
    ProblemStatus,
    ReportStatus,
    ScrubStatus,
    SyncStatus,
    WearSpan,
    WearStatus,
)
from tests.integration.compatibility.protocol_samples import ANY_BYTES, LARGE

STAMP = Stamp(session_id=2**63 - 1, sequence=300, first_pending=299, began_index=7)
COMMANDS: dict[str, tuple[Stamp, Operation]] = {
    "put": (STAMP, Put(key=b"key", value=b"value")),
    "put, of no bytes": (Stamp(1, 1, 1, 0), Put(key=b"", value=b"")),
    "put, long": (STAMP, Put(key=ANY_BYTES, value=ANY_BYTES * 20)),
    "put, if the key has this revision": (STAMP, Put(key=b"key", value=b"value", revision=LARGE)),
    "put, if there is no key": (STAMP, Put(key=b"key", value=b"value", revision=0)),
    "delete": (STAMP, Delete(key=b"key")),
    "delete, if the key has this revision": (STAMP, Delete(key=b"key", revision=5)),
    "compare and swap": (STAMP, CompareAndSwap(key=b"key", expected=b"value", value=b"new")),
    "compare and swap, if there is no key": (
        STAMP,
        CompareAndSwap(key=b"key", expected=None, value=b"new"),
    ),
}
RESULTS: dict[str, object] = {
    "written": Written(revision=70_000),
    "written, large number": Written(revision=LARGE),
    "not written": NotWritten(revision=5),
    "not written, no key": NotWritten(revision=0),
    "session expired": SessionExpired(),
    "malformed": Malformed(reason="no command"),
}
QUERIES: dict[str, object] = {
    "get": Get(key=ANY_BYTES),
    "list": List(prefix=b"room/", after=b"room/a", limit=1000),
    "list, everything": List(prefix=b"", after=b"", limit=0),
}
LISTINGS: dict[str, object] = {
    "one key": Listing(items=(Item(key=b"key", value=b"value", revision=5),), more=False),
    "one long key": Listing(items=(Item(key=b"k", value=ANY_BYTES * 20, revision=5),), more=False),
    "two keys and more": Listing(
        items=(
            Item(key=b"", value=b"", revision=LARGE),
            Item(key=b"key", value=ANY_BYTES, revision=1),
        ),
        more=True,
    ),
    "no keys": Listing(items=(), more=False),
}

EXTENDED_COMMANDS: dict[str, tuple[Stamp | None, ExtendedCommand]] = {
    "transaction": (
        STAMP,
        Transaction(
            conditions=(
                ValueIs(key=b"key", value=b"value"),
                ValueIs(key=ANY_BYTES, value=None),
                RevisionIs(key=b"key", revision=LARGE),
                LockIsHeld(name=b"heater", token=70_000, cluster_id=LARGE),  # the id is not sent
            ),
            operations=(
                Put(key=b"key", value=ANY_BYTES * 20),
                Delete(key=b"key"),
                DeletePrefix(prefix=b"room/"),
            ),
            lease=5,
        ),
    ),
    "transaction, that only grants a lease": (STAMP, Transaction(ttl_ms=10_000)),
    "lock": (STAMP, Lock(name=b"heater", lease=5, value=b"pi1")),
    "unlock": (STAMP, Unlock(name=b"heater", lease=5, request=6)),
    "end lease": (STAMP, EndLease(lease=5)),
    "end lease, of somebody else": (STAMP, EndLease(lease=5, by_owner=False)),
    "renewal notice": (None, ExpireLeases(term=0, leases=(5, 70_000))),
    "expire leases": (None, ExpireLeases(term=4, leases=(5, 70_000))),
    "raise level": (None, RaiseLevel(level=2)),
    "forget a key": (STAMP, Forget(name=ANY_BYTES)),
    "forget a prefix": (STAMP, Forget(name=b"room/", is_prefix=True)),
}
EXTENDED_RESULTS: dict[str, object] = {
    "changed": Changed(revision=70_000, count=3, ttl_ms=10_000),
    "condition failed": ConditionFailed(position=1),
    "lock requested": LockRequested(revision=6, token=6),
    "lock requested, queued": LockRequested(revision=7, token=0),
    "no lease": NoLease(),
}
LEASE_QUERIES: dict[str, object] = {
    "by its number": DescribeLease(lease=LARGE, with_names=True),
    "by a key": DescribeLease(key=ANY_BYTES),
    "all leases": ListLeases(after=70_000),
}
LEASE_TIMES: dict[str, object] = {"two leases": {5: 70_000, LARGE: 0}, "no leases": {}}
FOUND_KEYS: dict[str, object] = {"with a lease": ([b"key", ANY_BYTES, 70_000], 5)}
LEASE_STATES: dict[str, object] = {
    "a lease": LeaseState(id=LARGE, ttl_ms=70_000, left_ms=5, keys=(b"key",), locks=(b"heater",)),
    "no lease": None,
}
_KEY_CHANGES = (
    KeyChange(key=b"key", value=ANY_BYTES, revision=LARGE),
    KeyChange(key=b"", value=None, revision=5),
    KeyChange(key=b"sensor", value=None, revision=6, is_expired=True),
)
_LOCK_STATES = (
    LockState(
        name=b"heater", revision=8, token=6, lease=5, request=6, value=b"pi1", waiting_count=2
    ),
    LockState(name=b"free", revision=9),
)
WATCHED: dict[str, object] = {
    "keys": Watched(revision=LARGE, keys=_KEY_CHANGES),
    "locks": Watched(revision=9, locks=_LOCK_STATES, is_stale=True),
    "nothing": Watched(revision=9, is_reset=True),
}
STATE_PAGES: dict[str, object] = {
    "keys": StatePage(revision=LARGE, keys=_KEY_CHANGES[:1], has_more=True),
    "keys with leases": StatePage(
        revision=9,
        keys=(
            LeasedKey(key=b"code", value=b"1", revision=8, lease=8, ttl_ms=70_000),
            LeasedKey(key=b"pi1", value=None, revision=9, is_expired=True, lease=5, ttl_ms=0),
        ),
    ),
    "locks": StatePage(revision=9, locks=_LOCK_STATES),
}

BUCKETS = (0, 7, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1)
# Every field has another value than its default.
FULL_STATUS = NodeStatus(
    id=1,
    name="küche",
    cluster_id=LARGE,
    replica_id=11,
    condition="disk_full",
    role="leader",
    term=4,
    leader=1,
    voted_for=1,
    last_index=70_000,
    commit_index=69_999,
    applied_index=69_998,
    durable_index=69_997,
    lease_us=100_000,
    quorum_silence_us=12_000,
    election_max_us=300_000,
    identify_us=5_000_000,
    lag_count=3,
    behind_us=1_500_000,
    alive_count=2,
    voter_count=3,
    needs_person="the disk is full",
    version="1.2.3",
    pid=4711,
    uptime_us=90_000_000,
    timing="wired",
    standing="leaving",
    peers=(
        PeerStatus(
            id=2,
            name="pi2",
            replica_id=12,
            voter=True,
            heard_us_ago=20_000,
            match_index=69_999,
            delay_us=900,
            silence_us=20_000,
        ),
        PeerStatus(
            id=3,
            name="pi3",
            replica_id=13,
            voter=False,
            heard_us_ago=-1,
            match_index=-1,
            delay_us=-1,
            standing="joining",
        ),
    ),
    sync=SyncStatus(
        count=10,
        p50_us=1_000,
        p99_us=20_000,
        max_us=90_000_000,
        pending_us=250_000,
        written_bytes=4096,
        sum_us=91_000_000,
        histogram=BUCKETS,
    ),
    commit=CommitStatus(
        count=9, p50_us=2_000, p99_us=30_000, max_us=70_000_000, sum_us=5, histogram=BUCKETS
    ),
    wear=WearStatus(
        since_start=WearSpan(90_000_000, 4000, 8192, -1, 12, 10, 900),
        last_hour=WearSpan(80_000_000, 3000, 4096, 4097, 11, 9, 800),
        last_day=WearSpan(70_000_000, 2000, 2048, 0, 10, 8, 700),
        endurance_bytes=10**13,
    ),
    scrub=ScrubStatus(
        pass_us=86_400_000_000,
        done_bytes=5,
        total_bytes=6,
        pass_count=2,
        passed_us_ago=7,
        rot_count=1,
        last_rot="log, segment 4",
        unacknowledged_count=2,
    ),
    counters={"garbage from peers": 4, "": 0},
    chaos=True,
    mischief="drops what comes from pi2",
    pre_vote_count=5,
    data_bytes=61_000_000,
    data_limit_bytes=64_000_000,
    level=2,
    known_level=3,
    lease_count=7,
    lock_count=6,
    watch_count=8,
    silent=("pi3",),
    silent_us=40_000_000,
    spare_count=1,
    longest_ttl_ms=70_000,
    backup_us_ago=3_600_000_000,
    backup_count=4,
    lock_pause_us=16_000_000,
    committed_voter=True,
    in_doubt=True,
    reaches_leader=False,
    caught_up_us_ago=70_000,
    last_term=3,
    access={"keys": "0a1b", "rights": "2c3d", "tokens": "invalid"},
    configured_timing="wifi",
    data_in_memory=True,
    replaced_clusters=("00000000000000ff",),
    silent_at_least=False,
    backup_expected_us=70_000,
    backup_failure="no directory",
    certificate_left_us=80_000,
    certificate_failure="no key",
    recent_term_count=3,
    report=ReportStatus(
        written_us_ago=90_000,
        compared_us_ago=100_000,
        differing=("00000000000000fe",),
        has_majority=False,
        check_failure="no answer",
        delivery_failure="no route",
        can_send=True,
        message_number=4,
        message_digest="4e5f",
        entries_digest="6a7b",
        service_names=("dns", "heater"),
        job_names=("lights",),
        written_s=1_763_000_000,
        utc_offsets_s=(-18_000, -14_400),
    ),
    recent_failover_count=2,
    crash_count=4,
    unreached=("pi3",),
    problems=(ProblemStatus(id="no_holder:heater", reason="nobody holds it", remedy="start it"),),
    change_numbers={"küche": 3, "pi2": 70_000},
    has_caught_up=True,
    commit_wait_us=31_000_000,
    certificate_life_us=90_000,
    value_limit_bytes=65_536,
)
BARE_STATUS = NodeStatus(
    id=1,
    name="pi1",
    cluster_id=0,
    replica_id=11,
    condition="founding",
    role="follower",
    term=0,
    leader=0,
    voted_for=0,
    last_index=0,
    commit_index=0,
    applied_index=0,
    durable_index=0,
)
RUNNING_STATUS = replace(BARE_STATUS, condition="running", committed_voter=True, caught_up_us_ago=0)
# One node for each meaning of the status LED, but for the red of one that is silent.
SHOWN_STATUSES = [
    FULL_STATUS,
    *(
        replace(RUNNING_STATUS, id=node_id, name=f"pi{node_id}", **changes)
        for node_id, changes in enumerate(
            (
                {"role": "leader", "leader": 2, "lease_us": 100_000},
                {"role": "follower", "leader": 2},
                {"role": "learner", "leader": 2, "standing": "learner"},
                {"role": "candidate"},
                {"role": "pre_candidate", "quorum_silence_us": 10**7, "election_max_us": 300_000},
                {"condition": "lost_memory"},
                {"identify_us": 100_000},
                {"condition": "stopping"},
            ),
            start=2,
        )
    ),
]
STATUSES: dict[str, object] = {
    "every field": FULL_STATUS,
    "a fresh node": BARE_STATUS,
}
TIMES: dict[str, object] = {
    "times of an entry": EntryTimes(
        id=1,
        name="küche",
        led=True,
        received_us_ago=70_000,
        durable_us_ago=60_000,
        committed_us_ago=50_000,
        applied_us_ago=-1,
        doubt_us=5,
    )
}
