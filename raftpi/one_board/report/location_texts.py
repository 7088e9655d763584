"""The words for `locations.py`: sentences, and the short texts on a board's card."""

from collections.abc import Sequence
from math import ceil
from typing import NamedTuple

from raftpi.health.lock_pause import waiting_text
from raftpi.one_board.report.locations import Location, State

_SENTENCES = {
    State.RUNNING: "{name} runs on {board}",
    State.SILENT: "{name} is held by {board}, which does not answer",
    State.CUT_OFF: "{name} is held by {board}, which is cut off",
    State.RENEWED: "{name} stays on {board}, which still renews its lock",
    State.NOT_RENEWED: "{name} is held by {board}, which does not renew its lock",
    State.UNCONFIRMED: "{name} is held by {board}, and may have stopped",
    State.STOPPING: "{name} is stopped by the owner, but {board} still holds its lock",
    State.STOPPED: "{name} is stopped by the owner",
    State.NO_HOLDER: "{name} runs on no board",
    State.NO_MAJORITY: "{name} stops without a quorum",
    State.NO_MAJORITY_SEEN: "{name} stops, unless the boards that do not answer have a quorum",
    State.UNKNOWN: "it is not known where {name} runs",
}
# A panel in a terminal of 80 columns has room for 22 characters.
_CAPTIONS = {
    State.RUNNING: "runs here",
    State.SILENT: "held until lock ends",
    State.CUT_OFF: "held until lock ends",
    State.RENEWED: "stays, lock renewed",
    State.NOT_RENEWED: "held until lock ends",
    State.UNCONFIRMED: "held, unconfirmed",
    State.STOPPING: "told to stop",
    State.NO_MAJORITY: "stops, no quorum",
    State.NO_MAJORITY_SEEN: "last seen here",
    State.UNKNOWN: "last seen here",
}
_EXPLANATIONS = {
    State.SILENT: "Services leave {board} when their locks end, unless only its daemon is stopped.",
    State.CUT_OFF: "Services leave {board} when their locks end.",
    State.RENEWED: "Only the daemon of {board} is away. Its services renew their locks, and stay.",
    State.NO_MAJORITY: "Without a quorum, services stop.",
    State.NO_MAJORITY_SEEN: "Services stop, unless the boards that do not answer have a quorum.",
}
# For services without a board.
_LISTS = {State.STOPPED: "Stopped by the owner", State.NO_HOLDER: "On no board"}


class Group(NamedTuple):
    """The services of one card that are in one state."""

    state: State
    caption: str
    names: tuple[str, ...]


def sentence(location: Location) -> str:
    """Return where a service is, without a full stop."""
    if location.state is State.WAITING:
        return waiting_text(location.name, location.left_s)
    text = _SENTENCES[location.state].format(name=location.name, board=location.board)
    if location.left_s is None:
        return text
    return f"{text}; the lock ends in {ceil(location.left_s)} s"


def card_groups(locations: Sequence[Location], board: str) -> tuple[Group, ...]:
    """Return what the card of this board shows."""
    groups = []
    for state in _CAPTIONS:
        here = [found for found in locations if found.board == board and found.state is state]
        if here:
            names = tuple(location.name for location in here)
            groups.append(Group(state, _caption(state, here), names))
    return tuple(groups)


def _caption(state: State, locations: Sequence[Location]) -> str:
    times_s = [ceil(location.left_s) for location in locations if location.left_s is not None]
    if not times_s:
        return _CAPTIONS[state]
    if min(times_s) == max(times_s):
        return f"held, {times_s[0]} s left"
    return f"held, {min(times_s)} to {max(times_s)} s left"


def explanations(locations: Sequence[Location]) -> list[str]:
    """Return what will happen to the services that are not simply running, each sentence once."""
    texts = [
        _EXPLANATIONS[location.state].format(board=location.board)
        for location in locations
        if location.state in _EXPLANATIONS
    ]
    return list(dict.fromkeys(texts))


def notes_beside_cards(locations: Sequence[Location], cards: Sequence[str]) -> list[str]:
    """Return the sentences for what the cards of these boards do not show."""
    notes = explanations(locations)
    for state, title in _LISTS.items():
        if names := [location.name for location in locations if location.state is state]:
            notes.append(f"{title}: {', '.join(names)}.")
    for location in locations:
        is_elsewhere = location.board is not None and location.board not in cards
        if is_elsewhere or location.state is State.WAITING:
            notes.append(f"{sentence(location)}.")
    return notes
