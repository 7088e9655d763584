"""The rules of restore.yml."""

import json
import re
from collections.abc import Collection, Mapping
from typing import Any

Table = Mapping[str, Any]

# A restore that installs boards creates it first. site.yml deletes it when the services are set up.
MARK = "/opt/raftpi/restoring"
UNFINISHED = """\
A restore has begun on these boards, and is not finished. Run it again:
    make boards-restore raftpi_backup_file=FILE raftpi_replace_all_keys=true
To start an empty cluster instead, first run: make boards-uninstall raftpi_board=all
No board was changed."""
ENDED_STOPS = (
    "WARNING: the raftpi on the first board is too old to keep what has happened since the backup. "
    "Later stops of services and jobs have ended, and a job can run once more."
)


def is_restoring(surveys: Collection[Table]) -> bool:
    """Return whether a restore has installed boards, and their services are not set up yet."""
    return any(MARK in survey["paths"] for survey in surveys)


def unfinished_lines(surveys: Collection[Table], has_leader: bool) -> list[str]:
    """Return why only a restore may go on, or [].

    Any other run would start the daemons without data, which may then create an empty cluster.
    """
    lacks_data = not has_leader and not all(survey["has_data"] for survey in surveys)
    return UNFINISHED.splitlines() if lacks_data and is_restoring(surveys) else []


def restored_lines(made: Table) -> list[str]:
    """Return what the owner must know of the output of `raftpi restore --json`."""
    lines = [made.get("origin")]
    stopped = map(_shown, made.get("stopped", ()))
    lines += [f"{name} stays stopped, until `raftpi one-board start {name}`" for name in stopped]
    if made["lock_pause_ms"]:
        lines.append(
            f"Locks and services wait for {made['lock_pause_ms'] / 1000:.0f} s, because programs "
            "may still trust the locks of the old cluster. If they are all stopped, "
            "`raftpi locks --end-pause` ends this pause"
        )
    lines.append(f"New revisions are above {made['revision']}")
    if made["set_aside"]:
        lines.append(f"The old data of {made['name']} is saved in {made['set_aside']}")
    return [line for line in lines if line]


def exported_stops(boards: Collection[Table], hostvars: Table) -> str:
    """Return the exports of one-board/ that the boards have stored in _raftpi_stored_stops."""
    results = [hostvars[one["host"]].get("_raftpi_stored_stops", {}) for one in boards]
    lines = [line for one in results if one.get("rc") == 0 for line in one["stdout"].splitlines()]
    # Ansible before 2.19 would take braces in a key or value for a template.
    return "\n".join(line[:1] + line[1:].replace("{", r"\u007b") for line in dict.fromkeys(lines))


def unread_stops_error(boards: Collection[Table], hostvars: Table, lost: Collection[str]) -> str:
    """Return which boards have data, but did not export its stops, and the way on, or "".

    A board has data if `raftpi recover` has succeeded there. The boards in `lost` do not count.
    """
    reasons = {}
    for one in boards:
        data = hostvars[one["host"]].get("_raftpi_stored_data", {})
        stops = hostvars[one["host"]].get("_raftpi_stored_stops", {})
        if data.get("rc") == 0 and stops.get("rc") != 0 and one["name"] not in lost:
            reasons[one["name"]] = stops.get("stderr") or stops.get("msg") or "no answer"
    if not reasons:
        return ""
    listed = ", ".join(f"{name} ({reason})" for name, reason in reasons.items())
    return (
        f"cannot tell which services and jobs are stopped on {listed}. Repair this, or give that "
        f"data up with -e raftpi_lost={','.join([*lost, *reasons])}"
    )


def damaged_stops_lines(boards: Collection[Table], hostvars: Table) -> list[str]:
    """Return a warning for each board whose data may have further stops that could not be read."""
    lines = []
    for one in boards:
        facts = hostvars[one["host"]]
        try:
            survey = json.loads(facts.get("_raftpi_stored_data", {}).get("stdout", ""))
        except ValueError:  # it has no raftpi, or was given up
            continue
        is_damaged = any(held["damage"] or held["failed_entry"] for held in survey["directories"])
        if is_damaged or (survey["unreadable"] and not facts.get("raftpi_is_new")):
            lines.append(
                f"WARNING: not all data of {one['name']} could be read. A stop or the run of a job "
                "that only this data had is forgotten"
            )
    return lines


def ended_stops_lines(exported: str) -> list[str]:
    """Return the warning for a restore that could not use the result of `exported_stops`."""
    names = set()
    for line in map(json.loads, exported.splitlines()):
        wish = re.fullmatch("one-board/(.+)/wish", line["key"] or "")
        if wish and not re.search(r'"is_stopped":\s*false', line["value"] or ""):
            names.add(_shown(wish[1]))
    advice = "{0} was stopped. To stop it again, run now: raftpi one-board stop {0}"
    return [ENDED_STOPS, *map(advice.format, sorted(names))]


def _shown(name: str) -> str:
    """Return a name from the store without characters that a shell or a template would act on."""
    return re.sub(r"[^\w@.:/-]", "?", name)
