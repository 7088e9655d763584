"""The entries of the inventory for boards that the owner names for the first time."""

from collections.abc import Sequence
from dataclasses import replace

from installer.computer import inventory
from installer.facts import members
from installer.facts.board import Board
from installer.facts.gathered import NewHosts
from installer.facts.members import current
from installer.facts.state import State, Table
from installer.prepare import rebuild
from raftpi.errors import UsageError


def unlisted(targets: Sequence[tuple[str, str]], boards: Sequence[Board]) -> list[tuple[str, str]]:
    """Return the targets that are no boards of the inventory."""
    return [one for one in targets if not any(_means(one[1], board) for board in boards)]


def check_all_named(targets: Sequence[tuple[str, str]], boards: Sequence[Board]) -> None:
    """Raise UsageError unless the targets include each board of the inventory, with its user."""
    for board in boards:
        users = {user for user, host in targets if _means(host, board)}
        if not users:
            raise UsageError(
                f"BOARDS lacks {board.host}. Name all boards of the inventory: "
                f"{' '.join(one.target for one in boards)}\n"
                f"To remove a board: make boards-remove raftpi_board={board.name}, then delete it "
                "in ansible/inventory.yml.\nTo change an address, edit that file. For another "
                "cluster, move it away. No board was changed."
            )
        if users - {"", board.user or board.facts.get("user")}:
            raise UsageError(
                f"The inventory has another user for {board.host}. Change ansible_user in "
                "ansible/inventory.yml, and run `make boards` without BOARDS."
            )


def named(states: Sequence[State], new: Table) -> NewHosts:
    """Give those of the `states` that are among the `new` hosts a name and an id."""
    others, lines = [one for one in states if one.board.name not in new], []
    found: list[State] = []
    for state in (one for one in states if one.board.name in new):
        names_user = "ansible_user" in new[state.board.name]
        try:
            with_name, variables = entry(state, [*others, *found], names_user=names_user)
        except UsageError as error:
            return NewHosts([*new], error=str(error))
        found.append(with_name)
        lines += inventory.host_lines(with_name.wanted.name, variables)
    return NewHosts([*new], found, lines)


def entry(new: State, others: Sequence[State], *, names_user: bool) -> tuple[State, Table]:
    """Return a board with its name and id, and its variables. Raises UsageError.

    `others` are the boards of the inventory. Another computer may have added this one already.
    """
    installed = current(others)
    is_foreign = not any(_peers(one) & _peers(new) for one in installed)
    listed = {one.wanted.id for one in others}
    if new.id and (is_foreign or new.id in listed):
        raise UsageError(
            f"{new.board.host} has raftpi of another cluster, or the id of another board. No board "
            "was changed.\nIf you no longer need its data, uninstall raftpi there first. If its "
            'SD card is a copy, see "A copied SD card" in docs/TROUBLESHOOTING.md.'
        )
    tables = [(member, one) for one in installed for member in one.members]
    used = members.in_files(installed) + members.of_leader(others)
    known = [pair for pair in tables if pair[0]["id"] not in listed and new.matches(pair[0])]
    if known:
        member, source = known[0]
        name, all_variables = rebuild.host(member, new, source)
        variables = {k: v for k, v in all_variables.items() if new.wanted.settings.get(k) != v}
    else:
        number = new.id or max(listed | members.ids(used)) + 1
        taken = {name for one in others for name in (one.board.name, one.wanted.name)}
        name = inventory.free_name(new.board, number, taken | {one["name"] for one in used})
        variables = inventory.host(new.board, number, with_user=names_user or not new.board.user)
    wanted = replace(new.wanted, id=variables["raftpi_id"], name=name)
    return replace(new, board=replace(new.board, name=name), wanted=wanted), variables


def _peers(state: State) -> set[str]:
    """Return the nodes that a board knows: their keys, or in an insecure network the addresses."""
    return state.node_keys or {member["peer"] for member in state.members}


def _means(host: str, board: Board) -> bool:
    return host.lower() in (board.host.lower(), board.name.lower())
