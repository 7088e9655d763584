"""Filters for the wheel to install, and for the releases on a board."""

import hashlib
import re
import zipfile
from pathlib import Path

HASH_DIGITS = 8
# The module that defines the highest feature level of a release. Releases without it know level 1.
LEVEL_MODULE = "raftpi/coordination.py"
# Releases with this module know rights and origins. survey.py looks for it on the boards.
RIGHTS_MODULE = "raftpi/access/rights.py"
STRIP_MODULE = "raftpi/strip/process.py"


def newest_wheel(paths):
    """Return the wheel with the highest version, or "" if there is none.

    So an old wheel that is copied back does not win. For equal versions, the latest file does.
    """

    def rank(path):
        version = re.match(r"raftpi-([0-9.]*)", Path(path).name)[1]
        return [*map(int, re.findall("[0-9]+", version))], Path(path).stat().st_mtime_ns

    return max(paths, key=rank, default="")


def release_name(wheel):
    """Return the name of a release, `<version>-<hash of the wheel>`.

    So two builds of the same version are different releases. Raises ValueError if this is no wheel
    of raftpi.
    """
    parts = Path(wheel).name.split("-")
    if not wheel.endswith(".whl") or parts[0] != "raftpi" or len(parts) < 5:
        raise ValueError(f"raftpi_wheel: {wheel} is not a wheel of raftpi")
    try:
        digest = hashlib.sha256(Path(wheel).read_bytes()).hexdigest()
    except OSError as error:
        raise ValueError(f"raftpi_wheel: cannot read {wheel}: {error.strerror}") from error
    return f"{parts[1]}-{digest[:HASH_DIGITS]}"


def feature_level(module):
    """Return the highest feature level of a release, given the text of its LEVEL_MODULE."""
    return int(re.search(r"^FEATURE_LEVEL = (\d+)$", module, re.MULTILINE)[1])


def wheel_level(wheel):
    """Return the highest feature level that the release in this wheel knows."""
    with zipfile.ZipFile(wheel) as archive:
        if LEVEL_MODULE not in archive.namelist():
            return 1
        return feature_level(archive.read(LEVEL_MODULE).decode())


def wheel_knows_rights(wheel):
    """Return whether the release in this wheel knows keys and tokens with rights, and origins."""
    with zipfile.ZipFile(wheel) as archive:
        return RIGHTS_MODULE in archive.namelist()


def wheel_knows_strip(wheel):
    """Return whether the release in this wheel has the service for an LED strip."""
    with zipfile.ZipFile(wheel) as archive:
        return STRIP_MODULE in archive.namelist()


def outdated_releases(releases, current, keep_count, previous=""):
    """Return the releases that can be deleted: all but the current one and `keep_count` others.

    `releases` must be sorted, newest first. `previous` has run before the current one. It is the
    first to be kept, because newer ones may be from upgrades that failed.
    """
    others = [name for name in releases if name != current]
    return sorted(others, key=lambda name: name != previous)[keep_count:]


class FilterModule:
    """The class that Ansible looks for."""

    def filters(self):
        """Return the filters by name."""
        return {
            "raftpi_newest_wheel": newest_wheel,
            "raftpi_release_name": release_name,
            "raftpi_feature_level": feature_level,
            "raftpi_wheel_level": wheel_level,
            "raftpi_wheel_knows_rights": wheel_knows_rights,
            "raftpi_wheel_knows_strip": wheel_knows_strip,
            "raftpi_outdated_releases": outdated_releases,
        }
