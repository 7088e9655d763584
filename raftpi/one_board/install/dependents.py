"""Find the units that systemd stops together with a service, and does not start again with it.

The functions raise RaftpiError and OSError. The dependencies are those of systemd.unit(5).
"""

import re
from collections.abc import Sequence

from raftpi.one_board.entries import Entry
from raftpi.one_board.systemd import unit_files, unit_state
from raftpi.system.systemctl import systemctl

# The settings that pass a stop on, each with the name that it has on the side of the service.
STOPPED_BY = {
    "Requires": "RequiredBy",
    "Requisite": "RequisiteOf",
    "BindsTo": "BoundBy",
    "PartOf": "ConsistsOf",
    "StopPropagatedFrom": "PropagatesStopTo",
}
STARTS = ("Wants", "Requires", "BindsTo", "Upholds")
# A unit with one of these follows a service that also starts it.
FOLLOWS_BY = ("BindsTo", "PartOf")
# systemctl cannot show a template, or a file with a name that no unit can have.
UNIT_NAME = re.compile(r"[\w:.\\-]+(@[\w:.\\-]+)?\.(service|socket|timer|path|target)", re.ASCII)


def dependent_warnings(service: str) -> list[str]:
    """Return a warning for each unit that stays stopped after `service` has moved."""
    started = _listed(service, *STARTS)
    warnings = []
    for name, shown in _show(_candidates(service), *STOPPED_BY).items():
        settings = [setting for setting in STOPPED_BY if service in shown.get(setting, "").split()]
        follows = name in started and any(setting in FOLLOWS_BY for setting in settings)
        if settings and not follows:
            warnings.append(
                f"{name} has {settings[0]}={service}, so it is stopped whenever that service "
                "leaves a board, and stays stopped. To run it on all boards, write Wants= instead. "
                f"To let it follow the service, give it BindsTo=, After= and WantedBy={service}, "
                "enable it on all boards, and do not list it in raftpi_one_board"
            )
    return warnings


def not_reloaded(entries: Sequence[Entry]) -> list[str]:
    """Return the edited units that may depend on a service, if systemd has not read them again."""
    candidates: set[str] = set()
    for entry in entries:
        if entry.unit and not entry.calendar:
            candidates |= _candidates(entry.unit)
    shown = _show(candidates - {entry.unit for entry in entries}, "NeedDaemonReload")
    return [name for name in shown if shown[name].get("NeedDaemonReload") == "yes"]


def _candidates(service: str) -> set[str]:
    """Return the units that may depend on the service."""
    names = _listed(service, *STOPPED_BY.values())
    # systemd lists only units that it has loaded, so not those that were just installed.
    for path in unit_files.DIRECTORY.glob("[!.]*"):
        name = path.name.removesuffix(".d")
        if UNIT_NAME.fullmatch(name) and not name.startswith("raftpi"):
            names.add(name)
    return names


def _listed(unit: str, *properties: str) -> set[str]:
    return set(" ".join(unit_state.properties(unit, *properties)).split())


def _show(names: set[str], *properties: str) -> dict[str, dict[str, str]]:
    """Return the properties of these units by their real names, with one call of systemctl."""
    if not names:
        return {}
    # A damaged unit that is no entry must not stop `apply`.
    output = systemctl(
        "show", f"--property=Id,{','.join(properties)}", "--", *sorted(names), may_fail=True
    )
    found = {}
    for paragraph in output.split("\n\n"):
        shown = unit_state.parse_properties(paragraph)
        if "Id" in shown:
            found[shown["Id"]] = shown
    return found
