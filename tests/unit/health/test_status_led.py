"""What the status LED shows for each state of a node, and each pattern over time."""

import itertools

import pytest

from raftpi.health import status_led
from raftpi.health.status_led import (
    LEADER,
    MEMBER_SILENT,
    NEEDS_PERSON,
    OFFLINE,
    Color,
    LedState,
    Pattern,
    led_state,
    next_change_us,
    rgb_at,
    with_style,
)
from raftpi.status import NodeStatus

ELECTION_MAX_US = 300_000
# What docs/STATUS.md recommends to people who cannot distinguish the colours.
DISTINCT_PATTERNS = {
    LEADER: Pattern.STEADY,
    MEMBER_SILENT: Pattern.WINKING_TWICE,
    status_led.FOLLOWER: Pattern.WINKING,
    status_led.LEARNER: Pattern.SLOW_PULSE,
    OFFLINE: Pattern.BLIPPING,
    status_led.ELECTION: Pattern.BLINKING,
    status_led.CUT_OFF: Pattern.FLICKERING,
}


def status(**changes: object) -> NodeStatus:
    """A healthy follower of node 2, with `changes`."""
    values: dict[str, object] = {
        "id": 1,
        "name": "pi1",
        "cluster_id": 9,
        "replica_id": 11,
        "condition": "running",
        "role": "follower",
        "term": 4,
        "leader": 2,
        "voted_for": 2,
        "last_index": 10,
        "commit_index": 10,
        "applied_index": 10,
        "durable_index": 10,
        "election_max_us": ELECTION_MAX_US,
    }
    return NodeStatus(**{**values, **changes})  # type: ignore[arg-type]


def leader(**changes: object) -> NodeStatus:
    return status(**{"role": "leader", "leader": 1, "lease_us": 120_000, **changes})


def shown(node: NodeStatus | None, age_us: int = 0, connected: bool = True) -> str:
    return status_led.describe(led_state(node, age_us=age_us, connected=connected))


# --- The states ---


def test_a_leader_with_a_lease_is_blue() -> None:
    assert shown(leader()) == "blue"
    assert shown(leader(), age_us=119_999) == "blue"


def test_a_leader_that_misses_a_member_is_blue_with_gaps() -> None:
    assert shown(leader(silent=("pi3",))) == "blue, winking twice"
    assert shown(leader(silent=("pi3",)), age_us=120_000) == "yellow, blinking"
    assert shown(leader(silent=("pi3",), needs_person="x")) == "red and yellow in turn"


def test_silent_members_change_only_the_led_of_the_leader() -> None:
    assert shown(status(silent=("pi3",))) == "green"


def test_a_leader_is_not_blue_after_its_lease_even_without_a_newer_status() -> None:
    assert shown(leader(), age_us=120_000) == "yellow, blinking"


def test_a_leader_that_has_not_committed_in_its_term_blinks_yellow() -> None:
    assert shown(leader(lease_us=0)) == "yellow, blinking"


def test_a_lease_without_the_role_is_not_blue() -> None:
    assert shown(status(lease_us=500_000)) == "green"


def test_a_leader_without_a_quorum_for_a_long_time_blinks_red() -> None:
    assert shown(leader(lease_us=0, quorum_silence_us=900_001)) == "red, blinking"


def test_a_follower_with_a_leader_is_green() -> None:
    assert shown(status()) == "green"
    assert shown(status(quorum_silence_us=50_000), age_us=390_000) == "green"


def test_a_follower_that_has_lacked_entries_for_an_election_timeout_pulses() -> None:
    assert shown(status(behind_us=ELECTION_MAX_US)) == "green"
    assert shown(status(behind_us=ELECTION_MAX_US + 1)) == "green, slow pulse"


def test_a_follower_without_a_leader_blinks_yellow() -> None:
    assert shown(status(leader=0)) == "yellow, blinking"


def test_a_follower_whose_leader_has_been_silent_for_an_election_timeout_blinks_yellow() -> None:
    assert shown(status(quorum_silence_us=ELECTION_MAX_US)) == "green"
    assert shown(status(quorum_silence_us=ELECTION_MAX_US + 1)) == "yellow, blinking"


def test_a_learner_pulses_green_slowly() -> None:
    assert shown(status(role="learner")) == "green, slow pulse"


def test_a_learner_without_a_leader_is_not_green() -> None:
    assert shown(status(role="learner", leader=0)) == "yellow, blinking"
    assert shown(status(role="learner", quorum_silence_us=400_000)) == "yellow, blinking"
    assert shown(status(role="learner", quorum_silence_us=1_000_000)) == "red, blinking"


@pytest.mark.parametrize("role", ["pre_candidate", "candidate"])
def test_an_election_blinks_yellow(role: str) -> None:
    assert shown(status(role=role, leader=0)) == "yellow, blinking"


def test_bootstrap_blinks_yellow() -> None:
    assert shown(status(condition="founding", leader=0)) == "yellow, blinking"


@pytest.mark.parametrize("node", [status(), leader(), status(identify_us=9_000_000)])
def test_a_dropped_connection_is_red_at_once(node: NodeStatus) -> None:
    assert shown(node, age_us=0, connected=False) == "red"


def test_silence_of_more_than_400_ms_is_red() -> None:
    assert shown(status(), age_us=400_000) == "green"
    assert shown(status(), age_us=400_001) == "red"
    assert shown(leader(lease_us=10_000_000), age_us=400_001) == "red"


def test_a_node_without_any_status_is_red() -> None:
    assert shown(None) == "red"
    assert shown(None, connected=False) == "red"


def test_a_stopping_daemon_is_red() -> None:
    assert shown(leader(condition="stopping")) == "red"
    assert shown(status(condition="stopping", identify_us=1_000_000)) == "red"


def test_no_leader_and_no_quorum_for_three_election_timeouts_blinks_red() -> None:
    silent = status(role="pre_candidate", leader=0, quorum_silence_us=3 * ELECTION_MAX_US)
    assert shown(silent) == "yellow, blinking"
    assert shown(silent, age_us=1) == "red, blinking"


def test_cut_off_needs_to_know_the_election_timeout() -> None:
    unknown = status(role="candidate", leader=0, quorum_silence_us=10**9, election_max_us=0)
    assert shown(unknown) == "yellow, blinking"


def test_a_node_that_needs_manual_action_shows_red_and_yellow_in_turn() -> None:
    assert shown(status(needs_person="the disk is full")) == "red and yellow in turn"
    assert shown(leader(needs_person="the disk is full")) == "red and yellow in turn"
    assert shown(status(condition="lost_memory", leader=0)) == "red and yellow in turn"


def test_identify_flashes_white_whatever_the_state_of_a_running_node() -> None:
    assert shown(leader(identify_us=5_000_000)) == "white, flashing"
    assert shown(status(needs_person="x", identify_us=5_000_000)) == "white, flashing"
    assert shown(status(condition="founding", identify_us=5_000_000)) == "white, flashing"


def test_identify_ends_by_itself() -> None:
    assert shown(status(identify_us=100_000), age_us=99_999) == "white, flashing"
    assert shown(status(identify_us=100_000), age_us=100_000) == "green"


def test_every_status_gives_one_of_the_known_led_states() -> None:
    roles = ["leader", "follower", "learner", "candidate", "pre_candidate", "a role of tomorrow"]
    conditions = ["founding", "running", "lost_memory", "stopping", "a condition of tomorrow"]
    for role, condition, node, silence_us, lease_us, age_us in itertools.product(
        roles, conditions, [0, 1, 2], [0, 10**6], [0, 10**5], [0, 300_000, 500_000]
    ):
        made = status(
            role=role,
            condition=condition,
            leader=node,
            quorum_silence_us=silence_us,
            lease_us=lease_us,
        )
        for connected in (True, False):
            found = led_state(made, age_us=age_us, connected=connected)
            assert status_led.meaning(found)
            blue = found.color is Color.BLUE
            assert not blue or (role == "leader" and lease_us > age_us and connected)


# --- The patterns ---

STATES = [
    status_led.LEADER,
    status_led.MEMBER_SILENT,
    status_led.FOLLOWER,
    status_led.LEARNER,
    status_led.ELECTION,
    status_led.OFFLINE,
    status_led.CUT_OFF,
    status_led.NEEDS_PERSON,
    status_led.IDENTIFY,
]


def colors_shown(led: LedState, duration_us: int = 2_560_000, step_us: int = 10_000) -> set[object]:
    return {status_led.rgb_at(led, at_us) for at_us in range(0, duration_us, step_us)}


def test_steady_colours_are_full_on_or_off_and_never_change() -> None:
    assert colors_shown(status_led.LEADER) == {(0.0, 0.0, 1.0)}
    assert colors_shown(status_led.FOLLOWER) == {(0.0, 1.0, 0.0)}
    assert colors_shown(status_led.OFFLINE) == {(1.0, 0.0, 0.0)}
    assert status_led.next_change_us(status_led.LEADER, 77) is None


def test_blinking_goes_dark_every_half_second() -> None:
    assert status_led.rgb_at(status_led.ELECTION, 499_999) == (1.0, 1.0, 0.0)
    assert status_led.rgb_at(status_led.ELECTION, 500_000) == (0.0, 0.0, 0.0)
    assert status_led.rgb_at(status_led.CUT_OFF, 1_000_000) == (1.0, 0.0, 0.0)


def test_red_and_yellow_take_turns_and_never_go_dark() -> None:
    assert status_led.rgb_at(status_led.NEEDS_PERSON, 0) == (1.0, 0.0, 0.0)
    assert status_led.rgb_at(status_led.NEEDS_PERSON, 500_000) == (1.0, 1.0, 0.0)
    assert colors_shown(status_led.NEEDS_PERSON) == {(1.0, 0.0, 0.0), (1.0, 1.0, 0.0)}


def test_flashing_stays_below_three_flashes_a_second() -> None:
    lit = [status_led.rgb_at(status_led.IDENTIFY, at_us)[0] for at_us in range(0, 1_000_000, 1_000)]
    rises = sum(1 for before, after in zip([0.0, *lit], lit, strict=False) if after > before)
    assert rises == 2


def test_the_slow_pulse_changes_between_dim_and_full_green() -> None:
    levels = [
        status_led.rgb_at(status_led.LEARNER, at_us)[1] for at_us in range(0, 2_560_000, 80_000)
    ]
    assert max(levels) == 1.0
    assert min(levels) == 0.125
    assert colors_shown(status_led.LEARNER) <= {(0.0, level, 0.0) for level in levels}


@pytest.mark.parametrize("state", STATES)
def test_the_colour_stays_until_the_next_change(state: LedState) -> None:
    for at_us in range(0, 3_000_000, 7_919):
        change_us = status_led.next_change_us(state, at_us)
        if change_us is None:
            assert colors_shown(state) == {status_led.rgb_at(state, 0)}
            continue
        assert at_us < change_us
        assert status_led.rgb_at(state, change_us - 1) == status_led.rgb_at(state, at_us)
        assert status_led.rgb_at(state, change_us) != status_led.rgb_at(state, at_us)


def test_every_state_has_its_own_text_and_symbol() -> None:
    for text in (status_led.describe, status_led.meaning, status_led.glyph):
        assert len({text(state) for state in STATES}) == len(STATES)
    assert status_led.glyph(LedState(color=Color.WHITE, pattern=Pattern.STEADY)) == "?"
    assert status_led.meaning(LedState(color=Color.WHITE, pattern=Pattern.STEADY)) == ""


def test_a_style_changes_patterns_only() -> None:
    style = {LEADER: Pattern.FLASHING}
    assert with_style(LEADER, style) == LedState(color=LEADER.color, pattern=Pattern.FLASHING)
    assert with_style(OFFLINE, style) == OFFLINE
    assert with_style(MEMBER_SILENT, style) == MEMBER_SILENT


def brightness(led: LedState) -> tuple[float, ...]:
    """Return the brightness without the colour, every 25 ms over the longest period."""
    return tuple(max(rgb_at(led, at_us)) for at_us in range(0, 2_560_000, 25_000))


def lit_count(led: LedState) -> tuple[int, ...]:
    """Return how many of the three parts are on: yellow has two, red has one."""
    return tuple(sum(map(bool, rgb_at(led, at_us))) for at_us in range(0, 2_560_000, 25_000))


def test_the_states_can_be_distinguished_without_colours() -> None:
    rhythms = {
        brightness(with_style(led, DISTINCT_PATTERNS)) for led in STATES if led != NEEDS_PERSON
    }
    assert len(rhythms) == len(STATES) - 1
    assert len(set(lit_count(NEEDS_PERSON))) == 2


@pytest.mark.parametrize("pattern", [p for p in Pattern if p is not Pattern.IN_TURN])
def test_every_pattern_changes_exactly_at_its_next_change(pattern: Pattern) -> None:
    led = LedState(color=LEADER.color, pattern=pattern)
    at_us = 7_000_123
    for _ in range(60):
        next_us = next_change_us(led, at_us)
        if next_us is None:
            assert pattern is Pattern.STEADY
            return
        assert rgb_at(led, next_us - 1) == rgb_at(led, at_us)
        at_us = next_us


@pytest.mark.parametrize("pattern", list(Pattern))
def test_no_pattern_flashes_more_than_three_times_a_second(pattern: Pattern) -> None:
    led = LedState(color=OFFLINE.color, pattern=pattern)
    lit = [max(rgb_at(led, at_us)) > 0 for at_us in range(0, 6_000_000, 10_000)]
    rises = [i for i in range(1, len(lit)) if lit[i] and not lit[i - 1]]
    assert all(rises[i + 3] - rises[i] >= 100 for i in range(len(rises) - 3))
