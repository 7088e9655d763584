"""Filters for the guard against a release that knows neither stops nor the setting `prefer`.

The keys are those of raftpi/one_board/wishes.py.
"""

import json
import re
from collections.abc import Callable, Iterable, Mapping
from typing import Any

# A mapping from Ansible, or from the JSON of survey.py.
Table = Mapping[str, Any]
WISH_KEY = re.compile(r"one-board/([^/]+)/wish")


def knows_wishes(surveys: Table) -> bool:
    """Return whether one of these boards obeys stops. If none does, no stop can be lost."""
    return any(survey["wishes"]["are_known"] for survey in surveys.values())


def wish_errors(
    entries: Table | None,
    surveys: Table,
    results: Iterable[Table],
    release: str,
    is_forced: bool = False,
) -> list[str]:
    """Return a sentence for each reason why such a release must not be installed.

    `entries` are those of the inventory, `surveys` are by host, and `results` are those of
    `raftpi list one-board/ --json` on the boards. If the stops are unknown, `is_forced` decides.
    """
    entries = entries or {}
    errors = _prefer_errors(entries, surveys, release)
    if not knows_wishes(surveys):
        return errors
    answers = [result["stdout"] for result in results if result.get("rc") == 0]
    if not answers and not is_forced:
        errors.append(
            f"The cluster does not say which services and jobs are stopped, and {release} would "
            "run them. Run `make boards-start` first, or accept that with "
            "-e raftpi_restart_anyway=true"
        )
    # The stop of an entry that was dropped keeps nothing from running.
    names = [*entries]
    for survey in surveys.values():
        names += survey["wishes"]["entries"]
    stopped = {name for answer in answers for name in _stopped_names(answer)}
    for name in sorted(stopped & {str(name).removesuffix(".service") for name in names}):
        errors.append(
            f"{name} is stopped, but {release} would run it. If it may run, run "
            f"`raftpi one-board start {name}` first. Otherwise drop it with the present release"
        )
    return errors


def _prefer_errors(entries: Table, surveys: Table, release: str) -> list[str]:
    wanted = [
        name for name, entry in entries.items() if isinstance(entry, Mapping) and "prefer" in entry
    ]
    errors = [
        f"{name} has `prefer`, which {release} does not know. Delete it in the inventory, and "
        "run `make boards` with the present release first"
        for name in wanted
    ]
    hosts_by_name: dict[str, list[str]] = {}
    for host, survey in surveys.items():
        for name in survey["wishes"]["preferring"]:
            if name not in wanted:
                hosts_by_name.setdefault(name, []).append(host)
    for name, hosts in hosts_by_name.items():
        errors.append(
            f"{name} still has `prefer` on {', '.join(hosts)}, which {release} does not know. "
            "To delete it there, run `make boards` with the present release first"
        )
    return errors


def _stopped_names(output: str) -> list[str]:
    names = []
    for entry in json.loads(output)["entries"]:
        found = WISH_KEY.fullmatch(entry["key"] or "")
        if found and not _is_started(entry["value"]):
            names.append(found[1])
    return names


def _is_started(value: Any) -> bool:
    """Return whether a wish allows the entry. For a holder too, an unreadable one is a stop."""
    try:
        return json.loads(value)["is_stopped"] is False
    except (ValueError, TypeError, KeyError, RecursionError):
        return False


class FilterModule:
    """The class that Ansible looks for."""

    def filters(self) -> dict[str, Callable[..., object]]:
        """Return the filters by name."""
        return {"raftpi_knows_wishes": knows_wishes, "raftpi_wish_errors": wish_errors}
