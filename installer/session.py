"""The steps of `make boards`. Each can be repeated, so that an interrupted run can be too."""

import tempfile
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from pathlib import Path

from installer import (
    access,
    credentials,
    inventory,
    login,
    new_hosts,
    next_steps,
    own_access,
    paths,
    plan,
    rebuild,
    yaml_text,
)
from installer.board import Board
from installer.playbooks import Ansible
from installer.request import Request
from installer.state import State, Table, current
from raftpi.errors import UsageError
from raftpi.system.durable_file import replace_file

# The playbooks that include site.yml.
INSTALLING = ("site", "upgrade", "add", "replace", "readdress", "rotate-keys")
IF_LOST = """\
If a board is lost for good, write its SD card again. Or run this, and delete it in the inventory:
    make boards-remove raftpi_board=NAME
To apply the inventory to the other boards meanwhile, run this. It reports that one as failed:
    make boards-site"""
IF_LOST_WITHOUT_INVENTORY = "To get the inventory back, it is enough to name the boards that run."
FILES_WOULD_CHANGE = "With the inventory that could be rebuilt, these files would change:"
NOT_COMPARED = """\
The boards have no copy of the settings of {}, which would get those of another board.
Name all boards in BOARDS. If you cannot, check the settings yourself:"""
USE_DRAFT = """\
No board was changed. Add your settings to {}
(inventory.example.yml shows them), and rename it to inventory.yml. Then compare, and go on:
    make boards-site ARGS='--check --diff'
    make boards"""


class Session:
    """One command. Its methods raise UsageError, KeyProblem and OSError."""

    def __init__(self, request: Request, ansible: Ansible, stack: ExitStack) -> None:
        self._request = request
        self._ansible = ansible
        self._stack = stack
        self._advice = ""

    def apply(self) -> bool:
        """Make the boards as the owner wants them. Return whether the plan is complete."""
        try:
            return self._apply()
        except BaseException:
            # The next run finds the new key in the inventory, and so gives no advice.
            if self._advice:
                print(f"\n{self._advice}")
            raise

    def _apply(self) -> bool:
        request, had_inventory = self._request, inventory.exists()
        if not had_inventory:
            self._create_inventory()
        boards = self._log_in([paths.INVENTORY])
        new = inventory.probe_hosts(new_hosts.unlisted(request.targets, boards))
        if had_inventory and request.targets:
            # A board that is off gets its own advice below.
            new_hosts.check_all_named(
                request.targets, [b for b in boards if new or not b.is_silent]
            )
        if new:
            boards = self._log_in([paths.INVENTORY, self._temporary_inventory(new)])
        login.wait_until_ready(self._ansible, boards, IF_LOST)
        described = self._describe_and_check(boards, offers_access=had_inventory)
        states, lines = _with_new_hosts(described, new)
        self._ansible.inventories = [paths.INVENTORY]
        plan.check_majority(states)
        votes = plan.without_vote(states) if request.can_agree else {}
        self._check_boards(boards, described, joining=[one.board for one in votes.get("add", [])])

        text = yaml_text.inserted(inventory.read(), ["hosts"], lines) if lines else ""
        self._agree_on_plan(states, lines)
        if text:
            inventory.write(text)
        print(f"This takes some minutes. Ansible's output goes to {paths.LOG}.")
        for playbook in votes or ["site"]:
            self._ansible.play(playbook)

        states = self._describe_result([one.board for one in states])
        print(f"\n{next_steps.report(states, self._advice)}")
        return not (votes and plan.without_vote(states))

    def run_playbook(self) -> None:
        """Run a single playbook. Its own guards decide what to do about boards that are off."""
        request = self._request
        if not inventory.exists():
            raise UsageError(f"There is no {paths.INVENTORY} yet. {inventory.USAGE}")
        listed, given = self._log_in([paths.INVENTORY]), request.variables.get("raftpi_board", "")
        named = given and next((one.name for one in listed if given in one.aliases), given)
        # A board is often removed because its files cannot be read.
        leaving = named if request.playbook == "remove" else ""
        boards = [one for one in login.reached(listed) if one.name != leaving]
        changes_keys = request.playbook in (*INSTALLING, "remove")
        if changes_keys:
            states = self._describe_and_check(boards, offers_access=False)
            staying = [one for one in listed if one.name != leaving]
            chosen = [one for one in boards if named in ("", one.name)]
            self._check_boards(staying, states, joining=chosen if request.playbook == "add" else [])
            if request.playbook in INSTALLING:
                self._announce_releases(states)
        limit = _limit(named, listed) if request.playbook in ("stop", "start") else []
        shows_all = bool(request.options) or request.playbook == "demo"
        failure = None
        try:
            self._ansible.play(request.playbook, [*request.options, *limit], shows_all=shows_all)
        except UsageError as error:
            # One board that is off is enough for this. The others may have new keys.
            failure = error
        if changes_keys and "--check" not in request.options:
            boards = [b for b in self._ansible.probe() if b.is_usable and b.name != leaving]
            next_steps.after_playbook(self._describe_result(boards))
        if failure:
            raise failure

    def _describe_result(self, boards: Sequence[Board]) -> list[State]:
        states = self._ansible.describe(boards, with_verdict=not self._request.playbook)
        members = {member["id"] for one in current(states) for member in one.members}
        if members and members <= {one.id for one in states} and access.changes(states) == ([], []):
            access.remember(access.wanted(states), are_applied=True)
        return states

    def _log_in(self, inventories: Sequence[Path]) -> list[Board]:
        if not self._ansible.inventories:
            inventory.check_syntax()
            print("Looking at the boards.", flush=True)
        self._ansible.inventories = inventories
        return login.log_in(self._ansible, self._stack)

    def _temporary_inventory(self, hosts: Table) -> Path:
        path = Path(self._stack.enter_context(tempfile.TemporaryDirectory()), "inventory.yml")
        path.write_text(yaml_text.value({"raftpi": {"hosts": hosts}}))
        return path

    def _create_inventory(self) -> None:
        if not self._request.targets:
            raise UsageError(inventory.USAGE)
        hosts = inventory.probe_hosts(self._request.targets)
        boards = self._log_in([self._temporary_inventory(hosts)])
        login.wait_until_ready(self._ansible, boards, IF_LOST_WITHOUT_INVENTORY)
        if any(board.is_installed for board in boards):
            self._rebuild_inventory(self._ansible.describe(boards))
            return
        # The inventory comes last, so that a run that finds one has the key and the token too.
        client, tokens = credentials.new_client(), credentials.free_tokens_path()
        credentials.create_token(tokens)
        inventory.write(inventory.text(inventory.first_hosts(boards), [client], tokens.name))
        print(f"Wrote {paths.INVENTORY}.")

    def _rebuild_inventory(self, states: Sequence[State]) -> None:
        print("The boards have raftpi already. Rebuilding the inventory from their files.")
        hosts, tokens_text = rebuild.hosts(states), rebuild.tokens_text(states)
        source = max(current(states), key=lambda one: one.has_tokens)
        tokens = credentials.free_tokens_path(tokens_text)
        if tokens_text:
            replace_file(tokens, tokens_text.encode(), mode=0o600)
        text = inventory.text(hosts, source.clients, tokens.name if tokens_text else "")
        credentials.save(paths.DRAFT, text.encode())

        names = {variables["raftpi_id"]: name for name, variables in hosts.items()}
        boards = [replace(one.board, name=names[one.id]) for one in states if one.id]
        self._ansible.inventories = [paths.DRAFT]
        if unknown := rebuild.unknown_members(states):
            raise _stop_at_draft(NOT_COMPARED.format(", ".join(unknown)))
        if changed := rebuild.changed_settings(self._ansible.preview([one.name for one in boards])):
            raise _stop_at_draft(FILES_WOULD_CHANGE, *changed)
        print(f"\n{text}")
        for token in source.tokens:
            print("Token:", yaml_text.value({k: v for k, v in token.items() if k != "sha256"}))
        print("Check the addresses, clients, tokens and commands above: they come from the boards.")
        self._request.confirm("Use this inventory, and add a key and a token for this computer?")
        inventory.write(text)
        print(f"Wrote {paths.INVENTORY}.")
        paths.DRAFT.unlink()
        access.remember([*source.clients, *source.tokens])
        self._ansible.inventories = [paths.INVENTORY]
        agreed = replace(self._request, says_yes=True)
        describe = partial(self._ansible.describe, boards)
        self._advice = own_access.offer(describe(), agreed, describe, offers_token=True)

    def _describe_and_check(self, boards: Sequence[Board], *, offers_access: bool) -> list[State]:
        """Return the states, when the inventory has all its files and is not outdated."""
        describe = partial(self._ansible.describe, boards)
        states = describe()
        if has_fetched := own_access.fetch_tokens(states):
            states = describe()
        if not self._request.is_forced:
            access.check(states)
        if offers_access:
            self._advice = own_access.offer(
                states, self._request, describe, offers_token=has_fetched
            )
            states = describe() if self._advice else states
        access.remember(access.wanted(states))
        return states

    def _check_boards(
        self, listed: Sequence[Board], states: Sequence[State], *, joining: Sequence[Board]
    ) -> None:
        if not self._request.is_forced:
            access.check_boards([one for one in listed if one not in joining], states)

    def _announce_releases(self, states: Sequence[State]) -> None:
        is_downgrade = plan.is_downgrade(states)
        # With options, the steps may not apply to all boards.
        if is_downgrade or not self._request.options:
            for step in plan.release_steps(states):
                print(step)
        if is_downgrade:
            self._confirm_downgrade()

    def _agree_on_plan(self, states: Sequence[State], new_lines: Sequence[str]) -> None:
        request = self._request
        votes = plan.vote_steps(states) if request.can_agree or new_lines else []
        steps = ["Add to the inventory:", *yaml_text.indented(new_lines)] if new_lines else []
        steps += [*plan.steps(states), *votes]
        steps = steps or ["Check all files and services, and change only what differs."]
        print("\n".join(["Plan:", *yaml_text.indented(steps, 4)]))
        _, removed = access.changes(states)
        if new_lines or votes or (removed and request.can_agree):
            request.confirm("Go on?")
        elif plan.is_downgrade(states):
            self._confirm_downgrade()

    def _confirm_downgrade(self) -> None:
        print(
            "WARNING: the boards have a newer version. If this clone is old, run `git pull` first."
        )
        if self._request.can_agree:
            self._request.confirm("Install the older one?")


def _stop_at_draft(*lines: str) -> UsageError:
    return UsageError("\n".join([*lines, USE_DRAFT.format(paths.DRAFT)]))


def _limit(named: str, boards: Sequence[Board]) -> list[str]:
    """Return the options that limit a playbook to the named board, if there is one."""
    names = [board.name for board in boards]
    if named not in ("", "all", *names):
        raise UsageError(
            f"The inventory has no board {named}, only: {', '.join(names)}. "
            "For several boards, write ARGS='--limit NAME,NAME'."
        )
    return ["--limit", named] if named else []


def _with_new_hosts(states: Sequence[State], new: Table) -> tuple[list[State], list[str]]:
    """Give the `new` hosts a name and an id. Return all states, and the lines for the inventory."""
    found, lines = [one for one in states if one.board.name not in new], []
    for state in (one for one in states if one.board.name in new):
        names_user = "ansible_user" in new[state.board.name]
        named, variables = new_hosts.entry(state, found, names_user=names_user)
        found.append(named)
        lines += inventory.host_lines(named.wanted.name, variables)
    return found, lines
