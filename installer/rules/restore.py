"""The rules of restore.yml."""

import hashlib
import json
import re
from collections.abc import Collection, Mapping
from operator import itemgetter
from pathlib import Path
from typing import Any

from installer.rules.cluster import cannot_tell_error, directories_in, lost_voters

Table = Mapping[str, Any]

# A restore is unfinished while a board has this mark. The role's files/restore_mark.sh writes it.
MARK = "/opt/raftpi/restoring"
ONLY_KEYS = f"{MARK}/only-keys"
UNFINISHED = """\
A restore has begun on these boards, and is not finished. Run it again:
    make boards-restore raftpi_backup_file=FILE raftpi_replace_all_keys=true
To start an empty cluster instead, first run: make boards-uninstall raftpi_board=all
No board was changed."""
LOST_QUORUM = (
    "The keys were already taken from this backup, but that cluster has no quorum without the data "
    "of {0}. Nothing was changed. If you can, start the old SD cards. Otherwise keep them off, run "
    "`make boards-recover raftpi_lost={0}`, and then repeat this restore"
)
RECOVERED_SINCE = (
    "The keys were already taken from this backup, and that cluster was recovered or replaced "
    "since. Nothing was changed. To finish with its present keys, run `make boards-recover` and "
    "then `make boards`. If you repeat this restore afterwards, it replaces all keys"
)
ENDED_STOPS = (
    "WARNING: the raftpi on the first board is too old to keep what has happened since the backup. "
    "Later stops of services and jobs have ended, and a job can run once more."
)


def is_marked(survey: Table) -> bool:
    """Return whether this board is part of an unfinished restore."""
    return MARK in survey["paths"]


def is_unfinished(surveys: Collection[Table]) -> bool:
    """Return whether a restore of any kind has begun on these boards, and has not ended."""
    return any(map(is_marked, surveys))


def is_installing(surveys: Collection[Table]) -> bool:
    """Return whether an unfinished restore installs boards, with new keys and their services."""
    return any(is_marked(survey) and ONLY_KEYS not in survey["paths"] for survey in surveys)


def unfinished_lines(surveys: Collection[Table], has_leader: bool) -> list[str]:
    """Return why only a restore may go on, or [].

    Any other run would start the daemons without data. Those of 0.11.0 would create an empty
    cluster, and later ones would wait in vain.
    """
    lacks_data = not has_leader and not all(survey["has_data"] for survey in surveys)
    return UNFINISHED.splitlines() if lacks_data and is_unfinished(surveys) else []


def backup_checksum(path: str) -> str:
    """Return the SHA-256 of a file on this computer. Raises OSError."""
    with Path(path).open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def marks(hosts: Collection[str], hostvars: Table) -> dict[str, str]:
    """Return the note of each marked host, from the facts that it has stored in _raftpi_probe.

    A note has the checksum of a backup and the id of the cluster that was made from it. It is ""
    before the keys are taken, and in a mark of 0.11.0.
    """
    facts = {host: hostvars[host]["_raftpi_probe"].get("stdout", "") for host in hosts}
    return {host: note for host in hosts for note in re.findall("(?m)^restoring=(.*)", facts[host])}


def noted_clusters(notes: Mapping[str, str], checksum: str) -> list[str]:
    """Return the ids of the clusters that an unfinished restore has made from this backup."""
    parts = (note.partition(" ") for note in notes.values())
    return sorted({cluster_id for noted, _, cluster_id in parts if noted == checksum})


def restored_hosts(notes: Mapping[str, str], checksum: str, hostvars: Table) -> list[str]:
    """Return the hosts with whose data a restore of this backup continues, or [] to start anew.

    Their cluster was made from this backup, and is the newest one on the marked boards: another
    restore may have replaced it without getting as far as its note. The boards have stored the
    result of `raftpi recover --json` in _raftpi_stored_data.
    """
    held = _held(notes, hostvars)
    if not held:
        return []
    newest = max(held.values(), key=lambda one: one["last_index"])["cluster_id"]
    if newest not in noted_clusters(notes, checksum):
        return []
    return [host for host, found in held.items() if found["cluster_id"] == newest]


def recovered_since_error(notes: Mapping[str, str], checksum: str, hostvars: Table) -> str:
    """Return why a restore of this backup may neither continue nor start anew, or "".

    That is so if the newest cluster was made from the backup's cluster, but no note names it. It
    may hold newer writes, as after a recovery by hand. For `hostvars`, see `restored_hosts`.
    """
    held = _held(notes, hostvars)
    if not held:
        return ""
    newest = max(held.values(), key=itemgetter("last_index"))
    if any(note.partition(" ")[2] == newest["cluster_id"] for note in notes.values()):
        return ""
    # A board with 0.11.0 does not name the earlier clusters.
    earlier = set(newest.get("replaced_clusters", ()))
    return RECOVERED_SINCE if earlier.intersection(noted_clusters(notes, checksum)) else ""


def lost_quorum_error(restored: Collection[str], hosts: Collection[str], hostvars: Table) -> str:
    """Return why the cluster on the `restored` hosts cannot elect a leader, and the way on, or "".

    All `hosts` have stored the result of `raftpi recover --json` in _raftpi_stored_data.
    """
    if not restored:
        return ""
    held = _held(hosts, hostvars)
    best = max((held[host] for host in restored), key=itemgetter("last_term", "last_index"))
    lost, has_quorum = lost_voters(best, held.values())
    return "" if has_quorum else LOST_QUORUM.format(",".join(lost))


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
    return cannot_tell_error("which services and jobs are stopped", reasons, lost)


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


def _held(hosts: Collection[str], hostvars: Table) -> dict[str, Table]:
    """Return the data directory of each host that has a readable one."""
    results = {host: hostvars[host]["_raftpi_stored_data"] for host in hosts}
    return {host: found for host, result in results.items() for found in directories_in(result)}


def _shown(name: str) -> str:
    """Return a name from the store without characters that a shell or a template would act on."""
    return re.sub(r"[^\w@.:/-]", "?", name)
