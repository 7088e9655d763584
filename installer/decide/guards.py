"""The guards, in the order of table.py.

A guard gets the facts, and returns None, a `Question` or a `Refusal`. It has no I/O, and leaves
YES=1 and FORCE=1 to the table. Its docstring says what it finds.
"""
# ruff: noqa: D401

from collections.abc import Sequence
from dataclasses import replace

from installer.decide import entries, gateway_tokens, offers, outdated, plans, steps
from installer.decide.findings import Question, Refusal
from installer.facts import access, cards, members, settings
from installer.facts.board import Board
from installer.facts.gathered import Facts
from installer.facts.request import Command, Request
from installer.facts.state import State, cluster_of
from installer.rules import restore
from installer.rules.release import old_release_lines
from raftpi.errors import UsageError

GO_ON = Question("Go on?")
UNKNOWN_BOARDS = "These boards belong to no cluster that this computer knows."
STILL_RUNS = "They cannot replace {}, which still answers.\nTo replace it, first switch it off."
WHAT_REPLACING_MEANS = """\
If they replace a cluster, for example after the loss of all its SD cards, the programs and backups
of that cluster on this computer will use them."""
NOT_ASKED = "They become a further cluster. To replace a cluster, use a terminal and no YES=1."
MUST_ASK = "Only you can say which cluster they are, so run this in a terminal, without YES=1."
NOTHING_REMOVED = "Until then, the keys, tokens and users that you have deleted keep their access."
NO_DATA = """\
No board has data, but this inventory may have been used before. If you have lost a cluster, do not
start an empty cluster, which your services and programs would use. Restore a backup instead:
    make boards-restore raftpi_backup_file=FILE raftpi_replace_all_keys=true"""
NO_MAJORITY = """\
{} lost all data, and the other boards are no quorum.
This shows what they hold, and how to go on: make boards-recover"""
REMOVED_BOARDS = """\
{} lists boards that are no members of the cluster: {}.
This run would let the members trust their keys.
If they were removed, delete them in the inventory. If you have changed a raftpi_id, set it back.
To add them to the cluster, switch them on and run: make boards-add"""


def old_release(facts: Facts) -> Refusal | None:
    """A board has a release from which there is no direct upgrade."""
    by_host = {one.board.host: one.card for one in facts.states if one.card}
    named = " ".join(f"{user}@{host}" if user else host for user, host in facts.request.targets)
    return _refusal("\n".join(old_release_lines(by_host, named)))


def wrong_cards(facts: Facts) -> Refusal | None:
    """An SD card contradicts the inventory, and there is no access to take away on other boards."""
    if not facts.contradictions:
        return None
    revokes = facts.command is Command.REMOVE or access.takes_away(plans.without_settings(facts))
    return None if facts.states and revokes else Refusal(cards.text(facts.contradictions))


def outdated_access(facts: Facts) -> Refusal | None:
    """The inventory would undo a change of a key or token that it does not know."""
    return _refusal(outdated.access_text(facts))


def unknown_boards(facts: Facts) -> Question | None:
    """The inventory may be that of a known cluster, but its boards are unknown."""
    return _which_cluster(facts) if facts.place.candidates and not facts.place.directory else None


def further_cluster(facts: Facts) -> Question | None:
    """Unknown boards have no inventory, or have got theirs in a run that could not ask."""
    is_new = facts.command is Command.NO_INVENTORY or facts.place.directory
    if not facts.place.candidates or not is_new:
        return None
    question = _which_cluster(facts)
    if facts.request.is_interactive:
        return question
    return replace(question, text=f"{UNKNOWN_BOARDS}\n{NOT_ASKED}")


def full_cards(facts: Facts) -> Refusal | None:
    """A playbook of this command has failed on a full SD card."""
    return _refusal(facts.full_card_advice)


def wrong_cards_beside_others(facts: Facts) -> Refusal | None:
    """An SD card contradicts the inventory, but other boards can lose access."""
    return _refusal(cards.text(facts.contradictions))


def outdated_settings(facts: Facts) -> Refusal | None:
    """The inventory would set back a setting from another computer. A dry run shows which."""
    found = [one for one in settings.compare(facts.states, facts.applied) if one.is_certain]
    if not found or facts.request.is_dry:
        return None
    text = outdated.settings_text(outdated.FOREIGN, found, facts)
    return Refusal(f"{text}\n{outdated.remedy(facts)}\nIf this inventory is right, add FORCE=1.")


def unrecorded_settings(facts: Facts) -> Question | None:
    """A setting differs, and the clone has no record that says who has changed it."""
    found = settings.compare(facts.states, facts.applied)
    if not found or any(one.is_certain for one in found) or facts.request.is_dry:
        return None
    kept = [NOTHING_REMOVED] if access.takes_away(plans.without_settings(facts)) else []
    return Question(
        "Is this inventory the newest, so that the boards should get its values?",
        outdated.settings_text(outdated.UNRECORDED, found, facts),
        if_no="\n".join([outdated.remedy(facts), *kept]),
        if_unasked=f"{outdated.remedy(facts)}\nIf this inventory is right, add YES=1.",
    )


def foreign_new_hosts(facts: Facts) -> Refusal | None:
    """BOARDS names a board that cannot be added to the inventory."""
    return _refusal(facts.new_hosts.error)


def unfinished_restore(facts: Facts) -> Refusal | None:
    """The boards wait for the keys of a backup."""
    states = facts.planned_states
    surveys, has_leader = [one.survey for one in states], bool(members.of_leader(states))
    return _refusal("\n".join(restore.unfinished_lines(surveys, has_leader)))


def empty_cluster(facts: Facts) -> Question | None:
    """The run would start an empty cluster, which the owner has not wished for yet."""
    # A new cluster needs all boards, and a board that is off may have data.
    has_all = len(facts.states) >= len(facts.listed)
    is_empty = has_all and not any(one.has_data for one in facts.states)
    if not is_empty or facts.request.is_dry or facts.wants_empty_cluster:
        return None
    return Question("Start an empty cluster?", NO_DATA)


def lost_majority(facts: Facts) -> Refusal | None:
    """Too many members have lost their data to replace them."""
    states = facts.planned_states
    empty = steps.without_vote(states).get("replace", [])
    if not empty or cluster_of(states)["leader"]:
        return None
    is_lost = 2 * len(empty) >= len(members.possible_ids(states))
    return Refusal(NO_MAJORITY.format(steps.names(empty))) if is_lost else None


def removed_boards(facts: Facts) -> Refusal | None:
    """The playbooks would let a member trust a removed board again.

    They take the keys of each board in the inventory from that board, or else from any other one.
    """
    states, member_ids = facts.states, members.certain_ids(facts.states)
    reached = {state.board.name: state for state in states}
    trusted = [state.trusted_ids for state in access.with_keys(states) if state.id in member_ids]
    found = []
    for board in _boards_that_stay_as_they_are(facts):
        own, holders = reached.get(board.name), [board.id in ids for ids in trusted]
        has_old_keys = own.id and own.has_data if own else any(holders)
        if board.id and board.id not in member_ids and has_old_keys and not all(holders):
            found.append(board.name)
    return Refusal(REMOVED_BOARDS.format(facts.inventory_path, ", ".join(found))) if found else None


def silent_strangers(facts: Facts) -> Refusal | None:
    """Boards are silent, and a partial run is of no use: none is a member, or no member answers."""
    silent_ids = {one.id for one in facts.silent}
    is_useful = (
        members.certain_hosts(facts.states) and members.possible_ids(facts.states) & silent_ids
    )
    if not facts.silent or is_useful:
        return None
    return Refusal(f"{facts.silence_advice}\n\nWhen this is solved, run the same command again.")


def missing_local_files(facts: Facts) -> Refusal | None:
    """A new service can move, and the owner has not said whether it has files."""
    return None if facts.is_partial else _refusal(entries.unanswered(facts.planned_states))


def downgrade(facts: Facts) -> Question | None:
    """The boards have a newer version than this clone."""
    if facts.is_partial or facts.request.is_dry or not steps.is_downgrade(facts.states):
        return None
    return Question(
        "Install the older one?",
        plans.NEWER_BOARDS,
        if_unasked="To install the older one without a terminal, add YES=1.",
    )


def wrong_entries(facts: Facts) -> Refusal | None:
    """raftpi_one_board has a mistake. A single playbook may not see all boards that it names."""
    states = [] if facts.is_partial else facts.planned_states
    boards = [one.wanted.name for one in states] if facts.command is Command.BOARDS else []
    try:
        for state in states:
            entries.checked(state.wanted.settings, boards)
    except UsageError as error:
        return Refusal(str(error))
    return None


def own_access(facts: Facts) -> Question | None:
    """The inventory lacks a key or a token for this computer."""
    if not facts.own_access or facts.request.is_dry:
        return None
    offer = offers.for_computer(facts.states, facts.own_access, len(facts.token_files))
    if not offer:
        return None
    return Question(f"Add {offer.parts} for this computer, as the admin {offer.name}?")


def risky_steps(facts: Facts) -> Question | None:
    """The plan adds a host, gives a vote, or stops a service."""
    drops = not facts.is_partial and entries.dropped(facts.states)
    return GO_ON if facts.new_hosts.lines or plans.votes(facts) or drops else None


def removals(facts: Facts) -> Question | None:
    """The plan removes a key, a token or a person, or makes a gateway require tokens."""
    if not facts.is_partial and gateway_tokens.steps(facts):
        return GO_ON
    return confirm_removals(facts.planned_states, facts.request)


def confirm_removals(states: Sequence[State], request: Request) -> Question | None:
    """Return the question for a plan that gives these boards the access of the inventory."""
    _, removed = access.changes(states)
    return GO_ON if removed and not request.is_dry else None


def _refusal(text: str) -> Refusal | None:
    return Refusal(text) if text else None


def _which_cluster(facts: Facts) -> Question:
    """Return a question for which neither Enter nor "y" replaces a cluster."""
    candidates = facts.place.candidates
    lines = [
        UNKNOWN_BOARDS,
        *(STILL_RUNS.format(one.label) for one in candidates if one.is_running),
    ]
    silent = {
        f"They replace {one.label}, which does not answer.": one.directory
        for one in candidates
        if not one.is_running
    }
    if not silent:
        return Question("Are they a further cluster?", "\n".join(lines), if_unasked=MUST_ASK)
    return Question(
        "Which cluster are they?",
        "\n".join([*lines, WHAT_REPLACING_MEANS]),
        choices={**silent, "They are a further cluster.": ""},
        if_unasked=MUST_ASK,
    )


def _boards_that_stay_as_they_are(facts: Facts) -> list[Board]:
    """Return the listed boards without those that the command adds or removes, or doubts."""
    request, reached = facts.request, [one.board.name for one in facts.states]
    named, others = request.named_host(facts.listed), cards.doubtful_hosts(facts.contradictions)
    if facts.command is Command.BOARDS:
        others += [one.board.name for one in plans.votes(facts).get("add", [])]
    elif facts.command is Command.REMOVE:
        others.append(named)
    elif facts.command is Command.RESTORE:
        others += reached
    elif request.playbook == "add":
        others += [one for one in reached if named in ("", one)]
    return [one for one in facts.listed if one.name not in others]
