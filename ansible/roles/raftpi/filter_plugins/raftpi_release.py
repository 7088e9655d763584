"""Filters for the wheel to install, and for the releases on a board."""

import hashlib
import json
import re
import zipfile
from pathlib import Path

HASH_DIGITS = 8
# A release states its highest feature level and its features in this file.
FEATURES_FILE = "raftpi/features.json"
# Releases from before that file are known by their modules. These names never change.
OLD_LEVEL_2_MODULE = "raftpi/coordination.py"
OLD_MODULES = {"rights": "raftpi/access/rights.py", "strip": "raftpi/strip/process.py"}


def newest_wheel(paths):
    """Return the wheel with the highest version, or "" if there is none.

    So an old wheel that is copied back does not win. For equal versions, the latest file does.
    """

    def rank(path):
        version = re.match(r"raftpi-([0-9.]*)", Path(path).name)[1]
        return [*map(int, re.findall("[0-9]+", version))], Path(path).stat().st_mtime_ns

    return max(paths, key=rank, default="")


def release_name(wheel):
    """Return the name of a release, `<version>-<hash of the package's files>`.

    So other sources are another release, but another umask or build tool is not. Raises ValueError
    if this is no wheel of raftpi.
    """
    parts = Path(wheel).name.split("-")
    if not wheel.endswith(".whl") or parts[0] != "raftpi" or len(parts) < 5:
        raise ValueError(f"raftpi_wheel: {wheel} is not a wheel of raftpi")
    try:
        with zipfile.ZipFile(wheel) as archive:
            names = sorted(name for name in archive.namelist() if ".dist-info/" not in name)
            files = [(name, hashlib.sha256(archive.read(name)).hexdigest()) for name in names]
    except zipfile.BadZipFile as error:
        raise ValueError(f"raftpi_wheel: {wheel} is damaged: {error}") from error
    except OSError as error:
        raise ValueError(f"raftpi_wheel: cannot read {wheel}: {error.strerror}") from error
    return f"{parts[1]}-{hashlib.sha256(json.dumps(files).encode()).hexdigest()[:HASH_DIGITS]}"


def wheel_features(wheel):
    """Return the highest feature `level` of the release in this wheel, and its `features`.

    - rights: keys and tokens with rights, and origins
    - strip: the service for an LED strip
    - restore-lost: `raftpi restore` and `raftpi recover` accept any other board after --lost
    - notify: the command of raftpi-notify.timer
    - one-board: the command for raftpi_one_board
    - one-board-json: `raftpi one-board apply --json`
    - one-board-verify: `raftpi one-board verify`
    - one-board-wishes: holders and jobs obey `raftpi one-board stop`, and the setting `prefer`
    """
    with zipfile.ZipFile(wheel) as archive:
        names = archive.namelist()
        if FEATURES_FILE in names:
            return json.loads(archive.read(FEATURES_FILE))
    return {
        "level": 2 if OLD_LEVEL_2_MODULE in names else 1,
        "features": [feature for feature, module in OLD_MODULES.items() if module in names],
    }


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
            "raftpi_wheel_features": wheel_features,
            "raftpi_outdated_releases": outdated_releases,
        }
