"""Filters that compare what a board should have (vars/main.yml) with what survey.py has found.

Tasks work only on what these return, so a board that is in order gets no further call.
"""

import hashlib
import tomllib
from fnmatch import fnmatchcase
from pathlib import Path


def differing_files(wanted, found):
    """Return the files that differ, each with a `text` for people.

    A file has the arguments of the module raftpi_file. With `when: false` it is left alone.
    `found` is `paths` of the survey.
    """
    differing = []
    for given in wanted:
        if given.get("when", True):
            file = {"mode": "0644", "owner": "root:root", "absent": False, "notify": [], **given}
            if difference := _difference(file, found.get(file["dest"])):
                differing.append(file | {"text": f"{file['dest']} {difference}"})
    return differing


def _difference(file, found):
    if file["absent"]:
        return "is no longer wanted" if found else ""
    if not found:
        return "is missing"
    if "content" in file and hashlib.sha256(file["content"].encode()).hexdigest() != found["hash"]:
        return "has other content"
    if not found["is_link"] and (file["owner"], file["mode"]) != (found["owner"], found["mode"]):
        return f"has the owner {found['owner']} and the mode {found['mode']}"
    return ""


def copies(names, source, destination):
    """Return the files that bring these from a directory of this computer to one of the board."""
    return [{"dest": f"{destination}/{n}", "content": Path(source, n).read_text()} for n in names]


def permissions(tmpfiles_text, found):
    """Return the owners and modes that a file of tmpfiles.d(5) gives to the paths that exist."""
    rows = [line.split() for line in tmpfiles_text.splitlines() if line[:1].isalpha()]
    return [
        {"dest": path, "mode": mode, "owner": f"{user}:{group}"}
        for _, pattern, mode, user, group, *_ in rows
        for path in found
        if fnmatchcase(path, pattern)
    ]


def without_content(files, found):
    """Return those of these files that exist, so that only their owners and modes are compared."""
    return [
        {k: one[k] for k in ("dest", "mode") if k in one} for one in files if one["dest"] in found
    ]


def differing_units(wanted, found):
    """Return the units that differ, each with a `text`. One that `is_on` is enabled and runs."""
    differing = []
    for unit in wanted:
        state = found[unit["name"]]
        is_enabled, activity = state["UnitFileState"] == "enabled", state["ActiveState"]
        if unit["is_on"]:
            faults = ["is not enabled"] * (not is_enabled) + ["does not run"] * (
                activity != "active"
            )
        else:
            faults = ["is no longer wanted"] * (is_enabled or activity in ("active", "activating"))
        if faults and unit.get("when", True):
            differing.append({**unit, "text": f"{unit['name']} {' and '.join(faults)}"})
    return differing


def has_members(settings, tables_text):
    """Return whether a parsed raftpi.toml has just these [[member]] tables."""
    return settings.get("member") == tomllib.loads(tables_text).get("member")


class FilterModule:
    """The class that Ansible looks for."""

    def filters(self):
        """Return the filters by name."""
        return {
            "raftpi_differing_files": differing_files,
            "raftpi_copies": copies,
            "raftpi_without_content": without_content,
            "raftpi_permissions": permissions,
            "raftpi_differing_units": differing_units,
            "raftpi_has_members": has_members,
        }
