"""What differs for a Quadlet, which is a unit that Podman generates (podman-systemd.unit(5)).

The functions raise RaftpiError and OSError.
"""

import os
from pathlib import Path

from raftpi.one_board.systemd import unit_files
from raftpi.one_board.systemd.unit_state import properties

# The containers of these files run outside the control group of the unit.
_POD_SUFFIXES = (".kube", ".pod")
_SUFFIXES = (".container", *_POD_SUFFIXES)


def pod_hazard(unit: str) -> str | None:
    """Return why the pod of a unit could run on two boards, and the remedy, or None."""
    (source,) = properties(unit, "SourcePath")
    if not source.endswith(_POD_SUFFIXES):
        return None
    return (
        f"the pod of {source} could run on two boards, because systemd cannot kill its containers. "
        "Write a .container file as in examples/containers/README.md"
    )


def disable(unit: str) -> None:
    """Keep a boot from starting the unit, if it is a Quadlet with an [Install] section.

    `systemctl disable` cannot, because Podman writes the links again at each boot. A link to
    /dev/null with the same name hides such a link, and the unit can still be started.
    """
    source, wanted_by = properties(unit, "SourcePath", "WantedBy")
    if not source.endswith(_SUFFIXES):
        return
    for name in wanted_by.split():
        link = unit_files.DIRECTORY / f"{name}.wants" / unit
        if name.endswith(".target") and link.resolve() != Path(os.devnull):
            link.parent.mkdir(exist_ok=True)
            link.unlink(missing_ok=True)
            link.symlink_to(os.devnull)
