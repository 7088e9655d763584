"""The steps of `make boards`. Each can be repeated, so that an interrupted run can be too."""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from installer import (
    access,
    checks,
    empty_cluster,
    entries,
    first_token,
    inventory,
    left_to_do,
    login,
    members,
    new_hosts,
    new_inventory,
    next_steps,
    partial_run,
    paths,
    plan,
    yaml_text,
)
from installer.board import Board
from installer.playbooks import FullCards
from installer.session import Session
from installer.state import State, Table
from raftpi.errors import UsageError

IF_LOST = """\
If a board is lost for good, write its SD card again. Or run this, and delete it in the inventory:
    make boards-remove raftpi_board=NAME"""


def apply(session: Session) -> bool:
    """Make the boards as the owner wants them. Return whether the plan is complete."""
    try:
        is_complete = _apply_despite_full_cards(session)
    except BaseException:
        # The next run finds the new key in the inventory, and so gives no advice.
        if session.advice:
            print(f"\n{session.advice}")
        raise
    return is_complete and (not session.slips or session.request.is_forced)


def _apply_despite_full_cards(session: Session) -> bool:
    """If an SD card is full, at least take access away on the other boards. They tell that one."""
    try:
        return _apply(session)
    except FullCards as error:
        if not inventory.exists():
            raise
        listed = session.log_in([paths.INVENTORY])
        others = [one for one in listed if one.is_usable and one.name not in error.hosts]
        if not others:
            raise
        # The full card is the problem to report. The last line names what is still accepted.
        with suppress(UsageError):
            states = session.describe_and_check(others, listed, offers_access=False)
            partial_run.stop(session, states, listed, str(error))
        raise


def _apply(session: Session) -> bool:
    request, had_inventory = session.request, inventory.exists()
    if not had_inventory:
        new_inventory.create(session)
    boards = session.log_in([paths.INVENTORY])
    inventory.check_ids(boards)
    new = inventory.probe_hosts(new_hosts.unlisted(request.targets, boards))
    if had_inventory and request.targets:
        # A board that is off gets its own advice below.
        new_hosts.check_all_named(request.targets, [b for b in boards if new or not b.is_silent])
    if new:
        boards = session.log_in([paths.INVENTORY, session.temporary_inventory(new)])
    boards = login.wait_until_ready(session.ansible, boards, IF_LOST, allows_silent=not new)
    silent = [one for one in boards if one.is_silent]
    reached = [one for one in boards if not one.is_silent]
    described = session.describe_and_check(reached, boards, offers_access=had_inventory)
    known = [one for one in described if one.board.name not in new]
    if session.reason_to_stop:
        partial_run.stop(session, known, boards, session.reason_to_stop)
    states, lines = _with_new_hosts(described, new)
    session.ansible.inventories = [paths.INVENTORY]
    empty_cluster.check(states, boards, request)
    plan.check_majority(states)
    votes = plan.without_vote(states) if request.can_agree and not silent else {}
    session.check_boards(boards, described, joining=[one.board for one in votes.get("add", [])])
    if silent:
        _apply_partly(session, states, boards)
        return False

    refusal = session.downgrade_refusal() if plan.is_downgrade(states) else ""
    if reason := entries.unanswered(states) or refusal:
        partial_run.stop(session, known, boards, reason)

    text = yaml_text.inserted(inventory.read(), ["hosts"], lines) if lines else ""
    _agree_on_plan(session, states, lines)
    if text:
        inventory.write(text)
    if first_token.is_needed(states):
        states = first_token.create(
            states, partial(session.ansible.describe, [one.board for one in states])
        )
        access.remember(access.wanted(states))
    is_new = not any(one.has_data for one in states)
    after = _play(session, states, [*votes] or ["site"])
    session.left += left_to_do.after_playbooks(session, states, after)
    _report(session, after, is_new=is_new)
    return not (votes and plan.without_vote(after))


def _play(session: Session, states: list[State], playbooks: Sequence[str]) -> list[State]:
    try:
        return session.play(states, playbooks)
    except UsageError:
        # The cluster may run already. Then a later loss of its cards must lead to the question.
        if paths.NEW_CLUSTER.exists():
            with suppress(UsageError):
                session.remember_result(session.ansible.describe([one.board for one in states]))
        raise


def _apply_partly(session: Session, states: list[State], listed: Sequence[Board]) -> None:
    """Give the members that answer the changes that do not need the silent boards."""
    silent = [one for one in listed if one.is_silent]
    problems = [*checks.login_problems(silent), IF_LOST]
    hosts = members.certain_hosts(states)
    if not hosts or members.possible_ids(states).isdisjoint(one.id for one in silent):
        raise login.refusal(problems)
    print(f"No answer from {', '.join(one.name for one in silent)}.")
    _report(session, partial_run.play(session, states, listed))
    print("", *problems, sep="\n")
    session.left += [*session.slips, *session.doubts]
    session.left.append("When all boards answer, run `make boards` again.")


def _report(session: Session, states: Sequence[State], *, is_new: bool = False) -> None:
    def verdict_of(board: Board) -> str:
        return session.ansible.describe([board], with_verdict=True)[0].text("verdict")

    suggests = is_new and not session.left and not session.ansible.left_to_do
    report = next_steps.report(states, session.advice, verdict_of, is_new=suggests)
    session.left += report.left
    print(f"\n{report.text}")


def _agree_on_plan(session: Session, states: Sequence[State], new_lines: Sequence[str]) -> None:
    request = session.request
    votes = plan.vote_steps(states) if request.can_agree or new_lines else []
    steps = ["Add to the inventory:", *yaml_text.indented(new_lines)] if new_lines else []
    token_steps = first_token.steps(states)
    steps += [*plan.steps(states), *token_steps, *votes]
    dropped = entries.dropped(states)
    steps += [
        f"Stop and disable {name} on all boards: {entries.VARIABLE} no longer has it."
        for name in dropped
    ]
    steps = steps or ["Check all files and services, and change only what differs."]
    print("\n".join(["Plan:", *yaml_text.indented(steps, 4)]))
    for warning in plan.memory_warnings(states) if votes else []:
        print(warning)
    _, removed = access.changes(states)
    if new_lines or votes or dropped or ((removed or token_steps) and request.can_agree):
        request.confirm("Go on?")
        if dropped:
            session.ansible.variables = {**session.ansible.variables, "raftpi_drop_entries": "true"}
    elif plan.is_downgrade(states):
        session.confirm_downgrade()


def _with_new_hosts(states: Sequence[State], new: Table) -> tuple[list[State], list[str]]:
    """Give the `new` hosts a name and an id. Return all states, and the lines for the inventory."""
    found, lines = [one for one in states if one.board.name not in new], []
    for state in (one for one in states if one.board.name in new):
        names_user = "ansible_user" in new[state.board.name]
        named, variables = new_hosts.entry(state, found, names_user=names_user)
        found.append(named)
        lines += inventory.host_lines(named.wanted.name, variables)
    return found, lines
