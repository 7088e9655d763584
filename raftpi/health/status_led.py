"""Decides what the status LED of a node shows: a colour, and how it blinks.

The LED depends on three things only: the last status that the node published, the age of that
status, and whether the connection to the node still exists. `led_state` checks the most urgent
state first. docs/STATUS.md explains the colours to users.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

from raftpi.status import Condition, NodeStatus

# A node publishes its status several times a second. If the last one is older, the node hangs.
HUNG_AFTER_US = 400_000
# How often a node repeats its status for subscribers that need only changes.
IDLE_PERIOD_US = 2_000_000
# A node is cut off if it has had no leader and no quorum for this many of its longest election
# timeouts.
CUT_OFF_TIMEOUT_COUNT = 3

# Brightness of red, green and blue, each from 0 to 1.
Rgb = tuple[float, float, float]


class LedStatus(NamedTuple):
    """The fields of `NodeStatus` on which the LED depends. `led/feed.py` relies on their order."""

    condition: str
    role: str
    leader: int
    lease_us: int
    quorum_silence_us: int
    election_max_us: int
    behind_us: int
    needs_person: str
    silent: tuple[str, ...]
    identify_us: int = 0


class Color(Enum):
    """The colours that an RGB LED shows when each of its parts is either on or off."""

    BLUE = "blue"
    GREEN = "green"
    YELLOW = "yellow"
    RED = "red"
    WHITE = "white"


class Pattern(Enum):
    """How the LED changes over time."""

    STEADY = "steady"
    SLOW_PULSE = "slow pulse"
    BLINKING = "blinking"
    IN_TURN = "in turn with yellow"
    FLASHING = "flashing"
    WINKING = "winking"
    WINKING_TWICE = "winking twice"
    BLIPPING = "blipping"
    FLICKERING = "flickering"


# The patterns that raftpi.toml may choose. IN_TURN is reserved for NEEDS_PERSON.
CHOOSABLE_PATTERNS = tuple(p.value for p in Pattern if p is not Pattern.IN_TURN)


@dataclass(frozen=True, slots=True, kw_only=True)
class LedState:
    """A colour and a pattern. Only red has the pattern IN_TURN."""

    color: Color
    pattern: Pattern


LEADER = LedState(color=Color.BLUE, pattern=Pattern.STEADY)
# A leader, while it does not hear a member.
MEMBER_SILENT = LedState(color=Color.BLUE, pattern=Pattern.WINKING_TWICE)
FOLLOWER = LedState(color=Color.GREEN, pattern=Pattern.STEADY)
LEARNER = LedState(color=Color.GREEN, pattern=Pattern.SLOW_PULSE)
ELECTION = LedState(color=Color.YELLOW, pattern=Pattern.BLINKING)
OFFLINE = LedState(color=Color.RED, pattern=Pattern.STEADY)
CUT_OFF = LedState(color=Color.RED, pattern=Pattern.BLINKING)
NEEDS_PERSON = LedState(color=Color.RED, pattern=Pattern.IN_TURN)
IDENTIFY = LedState(color=Color.WHITE, pattern=Pattern.FLASHING)


# Patterns that replace the usual ones, as chosen in raftpi.toml.
Style = Mapping[LedState, Pattern]


def with_style(led: LedState, style: Style) -> LedState:
    """Return the state with the pattern that `style` chooses for it."""
    pattern = style.get(led)
    return led if pattern is None else LedState(color=led.color, pattern=pattern)


def silence_limit_us(status: NodeStatus) -> int:
    """Return for how long a status is fresh: 0.4 s with the timing `wired`, 0.75 s with `wifi`."""
    return max(HUNG_AFTER_US, status.election_max_us // 4)


def led_state(
    status: NodeStatus | LedStatus | None,
    *,
    age_us: int,
    connected: bool,
    hung_after_us: int = HUNG_AFTER_US,
) -> LedState:
    """Return what the LED shows for a node that published `status` `age_us` ago.

    `status` is None before the first one was received. `connected` says whether the connection
    over which the node publishes exists. A leader is blue only until the lease in its status
    expires, even if no newer status arrives. A leader without a lease has not committed an entry
    in its term yet, or has lost its quorum: it is yellow, as in an election.
    """
    if status is None or not connected or age_us > hung_after_us:
        return OFFLINE
    if status.condition == Condition.STOPPING.value:
        return OFFLINE
    if status.identify_us > age_us:
        return IDENTIFY
    if status.needs_person or status.condition == Condition.LOST_MEMORY.value:
        return NEEDS_PERSON
    if status.condition == Condition.FOUNDING.value:
        return ELECTION
    if status.role == "leader" and status.lease_us > age_us:
        return MEMBER_SILENT if status.silent else LEADER
    if is_cut_off(status, age_us):
        return CUT_OFF
    if status.role == "learner" and _has_leader(status):
        return LEARNER
    if status.role == "follower" and _has_leader(status):
        return LEARNER if _is_catching_up(status) else FOLLOWER
    return ELECTION


def is_cut_off(status: NodeStatus | LedStatus, age_us: int) -> bool:
    """Return whether a node has reached no majority for longer than elections take."""
    limit_us = CUT_OFF_TIMEOUT_COUNT * status.election_max_us
    return limit_us > 0 and status.quorum_silence_us + age_us > limit_us


def _is_catching_up(status: NodeStatus | LedStatus) -> bool:
    """Return whether committed entries have been missing for longer than an election timeout."""
    return status.behind_us > max(status.election_max_us, 1)


def _has_leader(status: NodeStatus | LedStatus) -> bool:
    # A learner has no election timer, so its `leader` may have been silent for a long time.
    if status.leader == 0:
        return False
    return status.election_max_us <= 0 or status.quorum_silence_us <= status.election_max_us


# --- Patterns over time ---

_RGB: dict[Color, Rgb] = {
    Color.BLUE: (0.0, 0.0, 1.0),
    Color.GREEN: (0.0, 1.0, 0.0),
    Color.YELLOW: (1.0, 1.0, 0.0),
    Color.RED: (1.0, 0.0, 0.0),
    Color.WHITE: (1.0, 1.0, 1.0),
}
_OFF: Rgb = (0.0, 0.0, 0.0)

_HALF_BLINK_US = 500_000
_PULSE_US = 2_560_000
_PULSE_STEP_US = 80_000
_PULSE_MIN = 0.125
# The times at which the LED is switched on, off, on, … and the length of the period.
# Two short flashes a second look different from blinking. More than three a second would be
# dangerous for people with photosensitive epilepsy (WCAG 2.3.1).
_FLASH_EDGES_US = (0, 80_000, 240_000, 320_000, 1_000_000)
# Always on with one or two short interruptions, and always off with a short flash.
_WINK_EDGES_US = (0, 1_850_000, 2_000_000)
_WINK_TWICE_EDGES_US = (0, 1_400_000, 1_550_000, 1_850_000, 2_000_000)
_BLIP_EDGES_US = (0, 100_000, 2_000_000)
# Three short flashes and a long pause. `identify` has two flashes.
_FLICKER_EDGES_US = (0, 100_000, 350_000, 450_000, 700_000, 800_000, 2_000_000)
_EDGES_US: dict[Pattern, tuple[int, ...]] = {
    Pattern.FLASHING: _FLASH_EDGES_US,
    Pattern.WINKING: _WINK_EDGES_US,
    Pattern.WINKING_TWICE: _WINK_TWICE_EDGES_US,
    Pattern.BLIPPING: _BLIP_EDGES_US,
    Pattern.FLICKERING: _FLICKER_EDGES_US,
}


def rgb_at(led: LedState, at_us: int) -> Rgb:
    """Return the brightness of red, green and blue at the time `at_us` of a monotonic clock.

    All patterns except the slow pulse only use 0 and 1, so that they need no software PWM.
    LEDs that use the same clock blink together.
    """
    full = _RGB[led.color]
    if led.pattern is Pattern.BLINKING:
        return full if at_us // _HALF_BLINK_US % 2 == 0 else _OFF
    if led.pattern is Pattern.IN_TURN:
        return full if at_us // _HALF_BLINK_US % 2 == 0 else _RGB[Color.YELLOW]
    if led.pattern in _EDGES_US:
        return full if _interval(_EDGES_US[led.pattern], at_us) % 2 == 0 else _OFF
    if led.pattern is Pattern.SLOW_PULSE:
        level = _pulse_level(at_us)
        return (full[0] * level, full[1] * level, full[2] * level)
    return full


def next_change_us(led: LedState, at_us: int) -> int | None:
    """Return the time of the next change after `at_us`, or None if the pattern never changes."""
    if led.pattern is Pattern.STEADY:
        return None
    if led.pattern is Pattern.SLOW_PULSE:
        return at_us - at_us % _PULSE_STEP_US + _PULSE_STEP_US
    if led.pattern in _EDGES_US:
        edges_us = _EDGES_US[led.pattern]
        return at_us - at_us % edges_us[-1] + edges_us[_interval(edges_us, at_us) + 1]
    return at_us - at_us % _HALF_BLINK_US + _HALF_BLINK_US


def _interval(edges_us: tuple[int, ...], at_us: int) -> int:
    in_period_us = at_us % edges_us[-1]
    return max(i for i, edge_us in enumerate(edges_us) if edge_us <= in_period_us)


def _pulse_level(at_us: int) -> float:
    step = at_us % _PULSE_US // _PULSE_STEP_US
    half = _PULSE_US // _PULSE_STEP_US // 2
    height = abs(half - step) / half
    return _PULSE_MIN + (1.0 - _PULSE_MIN) * height


# --- Texts ---

_MEANINGS: dict[LedState, str] = {
    LEADER: "leader",
    MEMBER_SILENT: "leader, and a member is silent",
    FOLLOWER: "follower",
    LEARNER: "learner, or catching up",
    ELECTION: "election",
    OFFLINE: "offline",
    CUT_OFF: "cut off",
    NEEDS_PERSON: "needs manual action",
    IDENTIFY: "identify",
}
# For people who cannot distinguish the colours. The dashboard uses the same symbols.
_GLYPHS: dict[LedState, str] = {
    LEADER: "★",
    MEMBER_SILENT: "☆",
    FOLLOWER: "●",
    LEARNER: "◔",
    ELECTION: "▲",
    OFFLINE: "■",
    CUT_OFF: "□",
    NEEDS_PERSON: "‼",
    IDENTIFY: "◆",
}


def describe(led: LedState) -> str:
    """Return a text such as "blue", "yellow, blinking" or "red and yellow in turn"."""
    if led.pattern is Pattern.STEADY:
        return led.color.value
    if led.pattern is Pattern.IN_TURN:
        return f"{led.color.value} and {Color.YELLOW.value} in turn"
    return f"{led.color.value}, {led.pattern.value}"


def meaning(led: LedState) -> str:
    """Return the state of the node that the LED stands for, or "" if it stands for none."""
    return _MEANINGS.get(led, "")


def glyph(led: LedState) -> str:
    """Return a symbol for the state of the node, or "?" if the LED stands for none."""
    return _GLYPHS.get(led, "?")
