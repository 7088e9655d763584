"""Tell the owner the result of the playbooks, and what she must still do."""

from collections.abc import Collection, Sequence

from installer.act.play import Result
from installer.computer import clone_cluster
from installer.decide import steps
from installer.decide.decision import unchanged
from installer.decide.plans import Plan
from installer.facts import old_addresses, settings
from installer.facts.board import Board
from installer.facts.gathered import Facts
from installer.facts.members import node_keys, of_leader
from installer.facts.request import Command
from installer.facts.state import State
from installer.record import next_steps
from installer.rules import left_to_do as rules
from installer.rules.restore import is_unfinished
from installer.session import Session
from raftpi.errors import UsageError

FINISH_RESTORE = (
    "The restore is not finished. Run the same `make boards-restore` command again. If it has "
    "already taken the keys from that backup, it continues and keeps newer writes."
)
UNKNOWN_KEYS = "This computer did not take the keys of the boards. Run `make boards` in a terminal."
ONLY_REVOKED = "{}\nThen run the same command again. Only the plan above was applied."


def report(session: Session, plan: Plan, facts: Facts, result: Result) -> bool:
    """Return whether all is done. Raises UsageError after a failure, and for a run that stops."""
    is_single = facts.command is not Command.BOARDS and not plan.is_partial
    if facts.command is Command.OTHER:
        _after_restore_of_keys(session, facts, result.states or [])
    elif is_single and result.states is not None:
        _after_single_playbook(session, facts, result.states, has_failed=bool(result.failure))
    if result.failure:
        raise result.failure
    if is_single or result.states is None:
        return True
    if plan.reason_to_stop:
        raise _after_revocation(session, plan, facts, result.states)
    if plan.is_partial:
        _after_partial_run(session, plan, facts, result.states)
        return False
    session.left += _left_after(session, facts, plan.states, result.states)
    _print_next_steps(session, result.states, is_new=not any(one.has_data for one in plan.states))
    lacks_votes = "site" not in plan.playbooks and steps.without_vote(result.states)
    return not lacks_votes and (not session.slips or facts.request.is_forced)


def left_to_do(session: Session, removed_people: Collection[str]) -> str:
    """Return the list with its heading, or "". It comes last, also if the command fails."""
    lines = [*session.left, *session.ansible.left_to_do, *rules.after_people(removed_people)]
    return "\n    ".join(["Left to do:", *lines]) if lines else ""


def _after_single_playbook(
    session: Session, facts: Facts, after: Sequence[State], *, has_failed: bool
) -> None:
    next_steps.after_playbook(after)
    session.left += _left_after(session, facts, facts.states, after)
    leaving = facts.request.leaving_host(facts.listed)
    if leaving in (one.name for one in facts.listed) and not (has_failed or facts.contradictions):
        session.left.append(f"Delete {leaving} in the inventory.")


def _after_restore_of_keys(session: Session, facts: Facts, after: Sequence[State]) -> None:
    """Update trusted.toml if that needs no question. An interrupted run may have left it old."""
    place, own = facts.place, clone_cluster.directory() if after else None
    if place.directory and not place.candidates and (not own or str(own) == place.directory):
        next_steps.use_cluster(after)
    elif node_keys(after):
        session.left.append(UNKNOWN_KEYS)
    session.left += _unfinished_restore(after)


def _after_revocation(
    session: Session, plan: Plan, facts: Facts, after: Sequence[State]
) -> UsageError:
    # Otherwise these lines would ask for the settings of an outdated inventory.
    if not settings.compare(facts.states, facts.applied):
        session.left += steps.left_after_partial(after, plan.off)
    if facts.request.is_dry:
        return UsageError(unchanged(plan.reason_to_stop))
    return UsageError(ONLY_REVOKED.format(plan.reason_to_stop))


def _after_partial_run(session: Session, plan: Plan, facts: Facts, after: Sequence[State]) -> None:
    session.left += steps.left_after_partial(after, plan.off)
    _print_next_steps(session, after)
    print(f"\n{facts.silence_advice}")
    session.left += [*session.slips, *session.doubts]
    session.left.append("When all boards answer, run `make boards` again.")


def _print_next_steps(session: Session, states: Sequence[State], *, is_new: bool = False) -> None:
    def verdict_of(board: Board) -> str:
        return session.ansible.describe([board], with_verdict=True)[0].text("verdict")

    suggests = is_new and not session.left and not session.ansible.left_to_do
    found = next_steps.report(states, session.advice, verdict_of, is_new=suggests)
    session.left += found.left
    print(f"\n{found.text}")
    session.advice = ""


def _left_after(
    session: Session, facts: Facts, before: Sequence[State], after: Sequence[State]
) -> list[str]:
    """Return the lines that follow from the states of the boards before and after a run."""
    keys = {one.board.name: one.survey["node_key"] for one in after}
    earlier = [one for one in before if keys.get(one.board.name)]
    has_new_keys = any(rules.has_new_keys(one.survey, keys[one.board.name]) for one in earlier)
    # At the first installation, no other computer knows the boards.
    were_blank = not any(one.survey["node_key"] for one in before)
    follows_lost_cluster = were_blank and not facts.is_first_installation
    lines = [
        *steps.left_to_do(after, [one for one in facts.listed if one.name not in keys]),
        *old_addresses.reminders(after),
    ]
    if has_new_keys or (follows_lost_cluster and earlier):
        lines += rules.NEW_KEYS
    return [*lines, *_unfinished_restore(after), *session.slips, *session.doubts]


def _unfinished_restore(states: Sequence[State]) -> list[str]:
    """Without a leader, the failure of the playbook names the next step."""
    is_left = is_unfinished([one.survey for one in states]) and of_leader(states)
    return [FINISH_RESTORE] if is_left else []
