"""Turns the answers to `Client.status` into a table, and into sentences about what is wrong."""

from collections.abc import Sequence

from firmware.device.protocol import Status
from firmware.device.store import MAX_KEYS
from raftpi.cli.output import columns
from raftpi.formats.units import one_word, shown_bytes, shown_duration

# The status of member i + 1, or None if it has not answered.
Statuses = Sequence[Status | None]

# As in raftpi/health/status_led.py, which cannot be imported without msgpack.
LED_TEXTS = {
    "LEADER": "blue",
    "MEMBER_SILENT": "blue, winking twice",
    "FOLLOWER": "green",
    "LEARNER": "green, slow pulse",
    "ELECTION": "yellow, blinking",
    "CUT_OFF": "red, blinking",
    "NEEDS_PERSON": "red, in turn with yellow",
}
_HEAD = ("ID", "ADDRESS", "LED", "ROLE", "TERM", "COMMIT", "DOUBT", "KEYS", "FREE", "UP", "REFUSED")
_RIGHTS = frozenset({4, 5, 7, 8, 9, 10})


def table(addresses: Sequence[str], statuses: Statuses) -> list[str]:
    """Return the lines of a table with one row for each member."""
    rows: list[Sequence[str]] = [_HEAD]
    for member, (address, one) in enumerate(zip(addresses, statuses, strict=True), 1):
        row = [
            str(one.id if one else member),
            address,
            *(_cells(one) if one else ["-", "no answer"]),
        ]
        rows.append(row + ["-"] * (len(_HEAD) - len(row)))
    return columns(rows, _RIGHTS)


def has_leader(statuses: Statuses) -> bool:
    """Return whether a member leads and hears a majority, which is when its LED is blue."""
    return any(one and one.led in ("LEADER", "MEMBER_SILENT") for one in statuses)


def problems(statuses: Statuses) -> list[str]:
    """Return a sentence for each thing that is wrong, and none for a healthy cluster."""
    answered = [one for one in statuses if one]
    silent = [member for member, one in enumerate(statuses, 1) if one is None]
    found = []
    if silent:
        found.append(
            f"no answer from {_members(silent)}: off, stopped, not in the Wi-Fi, at another "
            "address, or with other keys"
        )
    found += [
        f"member {one.id} answers where client.json expects member {member}: the order of its "
        "`members` is wrong, or that device has other settings"
        for member, one in enumerate(statuses, 1)
        if one and one.id != member
    ]
    if has_leader(statuses):
        doubting = [one.id for one in answered if one.in_doubt]
        if doubting:
            found.append(f"in doubt, and without a vote until it is cleared: {_members(doubting)}")
        cut_off = [one.id for one in answered if one.led == "CUT_OFF" or one.role == "founding"]
        if cut_off:
            found.append(f"out of touch with the leader: {_members(cut_off)}")
    elif answered:
        found.append(_why_no_leader(answered, len(statuses)))
    stuck = [one.id for one in answered if one.led == "NEEDS_PERSON"]
    if stuck:
        found.append(f"the leader's log contradicts committed entries of {_members(stuck)}")
    if any(one.key_count == MAX_KEYS for one in answered):
        found.append(f"the store is full: it has {MAX_KEYS} keys, and refuses new ones")
    return found


def _why_no_leader(answered: list[Status], member_count: int) -> str:
    majority = member_count // 2 + 1
    doubting = [one.id for one in answered if one.in_doubt]
    if any(one.role == "founding" for one in answered) and all(one.term <= 1 for one in answered):
        return (
            f"waiting to found the cluster: all {member_count} members must be on at the same "
            "time, and reach each other"
        )
    if member_count - len(doubting) < majority:
        return (
            f"no leader, because too many are in doubt: {_members(doubting)}. Each lost its log "
            "once, and has no vote until a leader clears the doubt, even if it has keys again. "
            f"An election needs {majority} votes, so waiting does not help. Save the keys with "
            "`python3 -m firmware dump`, then start an empty cluster: see "
            "docs/MICROCONTROLLERS.md"
        )
    voter_count = len(answered) - len(doubting)
    if voter_count < majority:
        return f"no leader: that needs {majority} members with a vote, but {voter_count} answered"
    return "no leader: an election is running, or the members do not reach each other"


def _cells(one: Status) -> list[str]:
    return [
        LED_TEXTS.get(one.led, one.led),
        one.role,
        str(one.term),
        str(one.commit_index),
        "yes" if one.in_doubt else "no",
        f"{one.key_count}/{MAX_KEYS}",
        one_word(shown_bytes(one.free_heap_bytes)),
        one_word(shown_duration(one.uptime_s * 1_000_000, decimals=0)),
        str(one.refused_count),
    ]


def _members(ids: list[int]) -> str:
    return f"member{'s' if len(ids) > 1 else ''} {', '.join(map(str, ids))}"
