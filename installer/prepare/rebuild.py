"""Rebuild a lost inventory from the files of the boards.

What comes from a board is data. Only the variables that rules/record.py lists are taken, and
yaml_text.py writes them so that they are no templates.
"""

import difflib
import json
import re
from collections.abc import Callable, Sequence
from typing import Any

from installer.computer import inventory
from installer.facts.state import State, Table, address_of
from raftpi.errors import UsageError

HOST = re.compile(r"[A-Za-z0-9][\w.-]*", re.ASCII)
IPV6 = re.compile(r"[0-9A-Fa-f:]+")
# The files that follow from the inventory alone.
OWN_FILES = re.compile(r"/etc/raftpi/[\w-]+\.toml|.*/ansible\.conf|/boot/firmware/config\.txt")
# A new release may add lines to these, or drop some.
DROP_INS = re.compile(r"/etc/.*\.d/raftpi\.conf")
# It comes and goes with the system's own watchdog, and with the services of the board.
WATCHDOG = "/etc/systemd/system.conf.d/raftpi.conf"


def hosts(states: Sequence[State]) -> dict[str, Table]:
    """Return the variables of all members by name, also of unnamed ones. Raises UsageError."""
    installed = [state for state in states if state.id]
    if not installed:
        raise UsageError("/etc/raftpi/raftpi.toml is damaged. Name a board on which raftpi runs.")
    _check_equal(installed, "members", lambda one: [one.members, sorted(one.node_keys)])
    _check_equal(installed, "clients", lambda one: one.clients)
    _check_equal(installed, "copies of the inventory", lambda one: one.record)
    found = {}
    for member in installed[0].members:
        own = next((one for one in [*installed, *states] if one.matches(member)), None)
        name, found_variables = host(member, own, installed[0])
        found[name] = found_variables
    return found


def unknown_members(states: Sequence[State]) -> list[str]:
    """Return the names of the members that are not among `states`, and whose settings none has."""
    first = next(state for state in states if state.id)
    return [
        member["name"]
        for member in first.members
        if first.stored_settings(member["id"]) is None
        and not any(state.matches(member) for state in states)
    ]


def tokens_text(states: Sequence[State]) -> str:
    """Return the token file of the boards, or "". Raises UsageError if they differ."""
    gateways = [state for state in states if state.has_tokens]
    _check_equal(gateways, "tokens", lambda one: one.tokens)
    return gateways[0].text("web-tokens.toml") if gateways else ""


def host(member: Table, own: State | None, other: State) -> tuple[str, Table]:
    """Return the name and the variables of a [[member]] of the board `other`. Raises UsageError.

    `own` is the board of the member, if the owner has named it.
    """
    name, address = str(member["name"]), address_of(member)
    is_address = HOST.fullmatch(address) or IPV6.fullmatch(address)
    if not is_address or not HOST.fullmatch(name) or name in inventory.RESERVED_NAMES:
        raise UsageError(f"{other.board.host} has an invalid member: {json.dumps(member)}")
    user = (own or other).board.facts["user"]
    settings = other.stored_settings(member["id"])
    if settings is None:
        settings = _installer_settings(own if own and own.id else other, user)
    found = {"ansible_host": own.board.host if own else address, "raftpi_id": int(member["id"])}
    static_address = str(settings.get("raftpi_static_address") or "").partition("/")[0]
    if address != (static_address or found["ansible_host"]):
        found["raftpi_address"] = address
    if "priority" in member:
        found["raftpi_priority"] = member["priority"]
    return name, {**found, "ansible_user": user, **settings}


def changed_settings(diffs: Sequence[Table]) -> list[str]:
    """Return the lines that show those diffs of Ansible which no new release explains."""
    found: dict[str, list[str]] = {}
    for diff in diffs:
        before, after = diff.get("before", ""), diff.get("after", "")
        path = diff.get("before_header", "").removesuffix(" (content)")
        if isinstance(after, dict):
            if after.get("state") != "absent" or after["path"] == WATCHDOG:
                continue
            path, before, after = after["path"], "(the whole file)", ""
        if path == WATCHDOG and not before:
            continue
        old, new = _settings_lines(before), _settings_lines(after)
        is_changed = OWN_FILES.fullmatch(path) and old != new
        if is_changed or (DROP_INS.fullmatch(path) and _has_other_values(old, new)):
            shown = list(difflib.unified_diff(old, new, n=1, lineterm=""))[2:]
            found[f"{diff['host']}: {path}"] = [
                f"    {line if line.isprintable() else ascii(line)}" for line in shown
            ]
    return [line for name in sorted(found) for line in (name, *found[name])]


def _settings_lines(text: str) -> list[str]:
    lines = text.encode(errors="replace").decode("utf-8-sig").splitlines()
    return [line for line in lines if line.strip() and not line.startswith("#")]


def _has_other_values(old: Sequence[str], new: Sequence[str]) -> bool:
    dropped = {line.partition("=")[0] for line in old if line not in new}
    return not old or not new or any(line.partition("=")[0] in dropped for line in new)


def _installer_settings(state: State, user: str) -> Table:
    """Return the variables that `make boards` writes, with the values that a board has."""
    config = state.config
    found = {
        "raftpi_people": [user],
        "raftpi_timing": config.get("cluster", {}).get("timing"),
        "raftpi_lamp_settings": config.get("lamp"),
        "raftpi_web": "web" in config,
        "raftpi_web_listen": config.get("web", {}).get("listen"),
        "raftpi_backup": config.get("backup", {}).get("directory"),
    }
    if state.survey["units"]["raftpi-led.service"]["UnitFileState"] != "enabled":
        found["raftpi_lamp"] = False
    watchdog = re.search(r"^RuntimeWatchdogSec=(\d+)s$", state.text("watchdog"), re.MULTILINE)
    if watchdog:
        found["raftpi_watchdog_s"] = int(watchdog[1])
    return {name: value for name, value in found.items() if value is not None}


def _check_equal(states: Sequence[State], what: str, part: Callable[[State], Any]) -> None:
    groups: dict[str, list[str]] = {}
    for state in states:
        groups.setdefault(json.dumps(part(state), sort_keys=True), []).append(state.board.host)
    if len(groups) > 1:
        listed = " against ".join(", ".join(group) for group in groups.values())
        raise UsageError(
            f"The boards have different {what}: {listed}. No board was changed.\n"
            "One may have missed a change, or belong to another cluster: compare their files in "
            "/etc/raftpi.\nThen, without an inventory, name only the right ones in BOARDS. The "
            "other members get their settings."
        )
