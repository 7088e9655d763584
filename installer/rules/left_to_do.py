"""The lines under "Left to do" about access, for the playbooks and for `make boards`."""

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from installer.rules.restore import is_installing

Table = Mapping[str, Any]

NEW_KEYS = [
    "The boards have new keys, so other computers and devices need the new trusted.toml.",
    "    Copy /etc/raftpi/trusted.toml from a board to the directory of their client key.",
]


def after_people(names: Collection[str]) -> list[str]:
    """Return the steps after these people have left the group raftpi."""
    if not names:
        return []
    listed = sorted(names)
    return [
        f"A removed user ({', '.join(listed)}) keeps the group raftpi until logout, and may have "
        "copied a board's admin key.",
        *(f"    On each board, run: sudo loginctl terminate-user {name}" for name in listed),
        "    Then replace the keys from here: make boards-rotate-keys",
    ]


def has_new_keys(survey: Table, node_key: str) -> bool:
    """Return whether a run that began with this survey has ended a rotation or a restore.

    `node_key` is the board's public key after the run. A new card beside others does not count,
    because clients still reach the others.
    """
    was_rotated = survey["node_key"] not in ("", node_key) or survey["has_old_keys"]
    return bool(was_rotated or is_installing([survey]))


def after_site(hosts: Iterable[str], hostvars: Table) -> list[str]:
    """Return the lines at the end of site.yml."""
    boards = [hostvars[host] for host in hosts]
    people = {name for one in boards for name in one.get("raftpi_leaving_people", [])}
    is_new = any(has_new_keys(one["raftpi_survey"], one["raftpi_node_public"]) for one in boards)
    lines = after_people(people)
    return [*lines, *NEW_KEYS] if is_new else lines
