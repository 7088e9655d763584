"""The behaviour of the protocol, message by message. `--rewrite` updates the expected traces."""

import re
from pathlib import Path

import pytest

from tests.traces.player import replay

SCRIPTS = sorted(Path(__file__).parent.glob("*.txt"))
# A line of a trace begins with its time.
TRACE_LINE = re.compile(r" *\d+\.\d{6}  ")

# The behaviour of a complete Raft implementation, and the scripts that check it.
BEHAVIOURS: dict[str, tuple[str, ...]] = {
    "a single node commits an entry once it is durable": (
        "single_node_commits_once_the_entry_is_durable",
    ),
    "a vote is sent and requested only once it is durable": (
        "vote_is_sent_once_it_is_durable",
        "candidate_requests_votes_once_its_own_is_durable",
        "restart_keeps_term_vote_and_log",
        "vote_survives_a_power_cut",
    ),
    "a new voter votes before it has the configuration": (
        "new_voter_votes_before_it_knows_that_it_is_one",
    ),
    "a node follows a leader that is not in its configuration": (
        "new_member_leads_a_node_that_does_not_know_it",
    ),
    "a learner neither votes nor counts": ("learner_neither_votes_nor_counts",),
    "a pre-vote is refused if entries are missing": ("pre_vote_is_refused_if_entries_are_missing",),
    "a pre-vote is refused while the leader is alive": (
        "early_pre_vote_is_refused_while_the_leader_lives",
    ),
    "a pre-vote does not change the term": ("disconnected_node_returns_in_the_same_term",),
    "a quorum of pre-candidates elects a leader": ("two_pre_candidates_elect_a_leader",),
    "voters are counted, not their answers": ("duplicate_votes_count_once",),
    "a failed leader is replaced": ("election_after_a_kill", "election_after_a_power_cut"),
    "a leader without a quorum steps down": ("leader_without_a_quorum_steps_down",),
    "Figure 7's seven logs converge": ("figure_7_logs_converge",),
    "Figure 8's entry of an old term is not committed by counting": (
        "figure_8_entry_of_an_old_term_is_not_committed_by_counting",
    ),
    "a deposed leader's suffix is replaced": ("divergent_logs_converge",),
    "appends and answers may overtake each other": ("reordered_appends_end_in_order",),
    "the in-flight window pauses replication and resumes it": (
        "inflight_window_pauses_and_resumes",
    ),
    "a heartbeat response restarts replication": (
        "heartbeat_response_restarts_replication",
        "lost_probe_is_repeated",
    ),
    "a follower that needs compacted entries gets a snapshot": (
        "follower_that_needs_compacted_entries_gets_a_snapshot",
        "last_compacted_entry_needs_the_snapshot",
        "first_entry_after_the_snapshot_needs_no_snapshot",
    ),
    "replication continues after a snapshot, even after an older one": (
        "older_snapshot_is_enough_to_continue_with_entries",
        "repeated_snapshot_changes_nothing",
    ),
    "a late acknowledgement does not count for an entry that replaced another": (
        "late_write_does_not_make_a_new_entry_durable",
        "late_acknowledgement_does_not_count_for_a_new_entry",
    ),
    "a removed leader does not count itself and steps down": ("removed_leader_steps_down",),
    "a removed node campaigns while its removal may be uncommitted": (
        "removed_node_is_elected_to_commit_its_removal",
    ),
    "a joint configuration needs both majorities, and ends automatically": (
        "joint_configuration_needs_both_majorities",
        "joint_configuration_ends_automatically",
    ),
    "a second change during the first is refused": ("second_change_during_the_first_is_refused",),
    "leadership is transferred, also while joint": (
        "transfer",
        "transfer_waits_until_the_target_has_the_whole_log",
        "transfer_in_a_joint_configuration",
    ),
    "a removed node cannot campaign": (
        "removed_node_cannot_disrupt",
        "removed_node_does_not_campaign",
        "removed_node_cannot_disrupt_after_a_restart",
    ),
    "a new member is a learner first, then a voter": (
        "new_node_learns_and_becomes_a_voter",
        "node_with_a_new_disk_replaces_its_former_member",
    ),
    "reads are linearizable, without a log entry": (
        "follower_reads",
        "disconnected_leader_answers_no_read",
        "new_leader_waits_for_its_first_commit",
    ),
    "a lease answers reads without a round, and ends with time and with a TimeoutNow": (
        "lease_answers_a_read_without_a_round",
        "lease_ends_with_timeout_now",
        "lost_connection_is_ignored_with_leases",
        "restarted_voter_respects_the_lease",
        "transfer_with_leases",
    ),
    "a slow disk does not stop the cluster": ("slow_disk_of_the_leader",),
    "the preferred node gets the leadership": ("preferred_node_gets_the_leadership_back",),
}


def difference_in(text: str) -> str:
    """Return how a script differs from its trace, or "". A script without a trace is wrong too."""
    if not any(TRACE_LINE.match(line) for line in text.splitlines()):
        return "it checks nothing: no step has a trace"
    found = replay(text)
    lines = zip(found.splitlines(), text.splitlines(), strict=False)
    for number, (line, expected) in enumerate(lines, 1):
        if line != expected:
            return f"line {number} is\n{expected}\nbut the trace is\n{line}"
    return "" if found == text else "its trace is longer or shorter"


@pytest.mark.parametrize("script", SCRIPTS, ids=lambda script: script.stem)
def test_a_script_leads_to_its_trace(script: Path, pytestconfig: pytest.Config) -> None:
    if pytestconfig.getoption("--rewrite", default=False):
        script.write_text(replay(script.read_text()))
    difference = difference_in(script.read_text())
    advice = f"run pytest {script.parent} --rewrite, and check the changes"
    assert not difference, f"{difference}\n{advice}"


@pytest.mark.parametrize("script", SCRIPTS, ids=lambda script: script.stem)
def test_a_script_says_first_what_it_shows(script: Path) -> None:
    assert script.read_text().startswith("# ")


def test_each_behaviour_has_its_scripts_and_each_script_its_behaviour() -> None:
    named = [stem for stems in BEHAVIOURS.values() for stem in stems]
    assert sorted(named) == [script.stem for script in SCRIPTS]


SMALL = replay("# One node.\n> nodes 1\n> put a=1 at pi1\n> run 5\n> logs\n")


def test_a_script_with_its_own_trace_is_right() -> None:
    assert "Committed index=3" in SMALL
    assert difference_in(SMALL) == ""


@pytest.mark.parametrize(
    ("before", "after"),
    [("index=3", "index=4"), ("commit 3", "commit 2"), ("client", "client ")],
    ids=["another index", "another state", "a blank"],
)
def test_a_trace_that_differs_by_a_character_is_found(before: str, after: str) -> None:
    assert "but the trace is" in difference_in(SMALL.replace(before, after))


@pytest.mark.parametrize(
    "other",
    [
        "\n".join(line for line in SMALL.splitlines() if "commit 3" not in line) + "\n",
        SMALL + "   9.000000  pi1      leads term 9\n",
    ],
    ids=["a line too few", "a line too many"],
)
def test_a_trace_of_another_length_is_found(other: str) -> None:
    assert difference_in(other) == "its trace is longer or shorter"


def test_a_script_without_a_trace_is_found() -> None:
    assert "checks nothing" in difference_in("# Nothing.\n\n> nodes 1\n\n> run 5\n")


def test_a_step_that_is_none_is_refused() -> None:
    with pytest.raises(KeyError, match="campaign"):
        replay("> nodes 1\n> campaign pi1\n")
    with pytest.raises(AssertionError, match="options are"):
        replay("> nodes 1 colour 7\n")
