"""What the clone notes at each moment of a run. Each function raises OSError."""

from collections.abc import Iterable, Sequence
from pathlib import Path

from installer.computer import clone_cluster, known_clusters, notes
from installer.computer.notes import EmptyCluster
from installer.decide import guards
from installer.decide.findings import Answers
from installer.decide.plans import Plan
from installer.facts import access, members, settings
from installer.facts.gathered import Facts
from installer.facts.request import Command
from installer.facts.state import State, Table


def missing_inventory() -> None:
    """Forget the applied values, which were those of another inventory."""
    notes.write_applied({})


def first_installation() -> None:
    """Note that the inventory is written for blank boards, which may start without data."""
    notes.write_empty_cluster(EmptyCluster.FIRST_INSTALLATION)


def access_of_inventory(entries: Iterable[Table]) -> None:
    """Note that the inventory has these keys and tokens, so that it may later remove them."""
    notes.write_known_access(notes.read_known_access() | {*map(access.digest, entries)})


def sight(states: Sequence[State]) -> None:
    """Note what is true even if the run is refused: the inventory's access, and data on a board."""
    access_of_inventory(access.wanted(states))
    if any(one.has_data for one in states):
        notes.write_empty_cluster(None)


def place(facts: Facts, answers: Answers) -> None:
    """Note which directory gets the files of the boards. Call it before a credential is made."""
    if facts.request.is_dry or facts.command is Command.OTHER:
        return
    keys, note = members.node_keys(facts.states), notes.read_cluster()
    if replaced := answers.get(guards.unknown_boards) or answers.get(guards.further_cluster):
        notes.write_cluster(
            Path(replaced), expects_new_keys=bool(keys), cluster_ids=_lasting_ids(facts)
        )
        return
    own = Path(facts.place.directory or known_clusters.add(keys))
    earlier = note if note and note.directory == own else None
    is_open = bool(facts.place.candidates or (earlier and earlier.is_assumed))
    notes.write_cluster(
        own,
        is_assumed=is_open and not facts.request.is_interactive,
        expects_new_keys=bool(earlier and earlier.expects_new_keys),
        cluster_ids=earlier.cluster_ids if earlier and _lasting_ids(facts) else set(),
    )


def start(plan: Plan, facts: Facts, answers: Answers) -> None:
    """Note what the boards may have as soon as the first playbook has begun."""
    request, states = facts.request, plan.states
    if request.is_dry or facts.command is Command.OTHER:
        return
    sight(states)
    applied = settings.updated(
        facts.applied, facts.states, applies_inventory=plan.applies_inventory
    )
    notes.write_applied(applied)
    if guards.empty_cluster in answers:
        notes.write_empty_cluster(EmptyCluster.AGREED)
    rotates = request.playbook == "rotate-keys" or "raftpi_new_keys" in request.variables
    is_insecure = any(one.wanted.is_insecure for one in states)
    makes_all_keys = not is_insecure and (rotates or not members.node_keys(states))
    if makes_all_keys and (note := notes.read_cluster()) and (own := clone_cluster.directory()):
        notes.write_cluster(
            own, is_assumed=note.is_assumed, expects_new_keys=True, cluster_ids=_lasting_ids(facts)
        )


def result(states: Sequence[State]) -> None:
    """Note what the boards have after the playbooks."""
    sight(states)
    notes.write_applied(settings.updated(notes.read_applied(), states))
    states = settings.with_staying_people(states, notes.read_applied(), notes.read_granted())
    if members.are_all(states) and access.changes(states) == ([], []):
        # From now on, only another computer can bring an earlier key or token back.
        notes.write_known_access({*map(access.digest, access.wanted(states))})


def _lasting_ids(facts: Facts) -> set[str]:
    """Return the ids of the cluster on the boards, unless this run replaces that cluster."""
    return set() if facts.command is Command.RESTORE else members.cluster_ids(facts.states)
