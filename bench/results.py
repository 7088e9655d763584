"""The stored results of the last measurement, which name the version that was measured."""

import json
import os
import platform
import re
from pathlib import Path
from typing import Any

import msgpack
import zmq

from bench.systems import etcd
from raftpi import __version__

CURRENT = Path(__file__).parent / "results" / "latest.json"

# Fewer rounds are only a trial.
MIN_ROUND_COUNT = 3

# The values of all rounds under "value", other measured figures, and a 1 for each of "failures".
Figures = dict[str, list[float]]
# By profile, row and system.
Results = dict[str, dict[str, dict[str, Figures]]]


def conditions() -> dict[str, Any]:
    """Return this machine and the versions of the programs."""
    models = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    return {
        "machine": {
            "processor": models[0] if models else platform.machine(),
            "cores": os.cpu_count(),
            "kernel": platform.release(),
        },
        "versions": {
            "raftpi": __version__,
            "etcd": etcd.version(),
            "python": platform.python_version(),
            "pyzmq": zmq.__version__,
            "libzmq": zmq.zmq_version(),
            "msgpack": ".".join(map(str, msgpack.version)),
        },
    }


def is_comparable() -> bool:
    """Return True if the stored results have the present conditions."""
    return CURRENT.exists() and all(read()[name] == part for name, part in conditions().items())


def write(results: Results) -> None:
    """Store these rows. Other stored rows stay if they have the same conditions."""
    stored = read()["results"] if is_comparable() else {}
    for profile, rows in results.items():
        stored.setdefault(profile, {}).update(rows)
    document = {**conditions(), "results": stored}
    text = json.dumps(document, indent=1)
    one_line_a_list = re.sub(r"\[[^]]*]", lambda found: json.dumps(json.loads(found[0])), text)
    CURRENT.write_text(one_line_a_list + "\n")


def read() -> dict[str, Any]:
    """Return what `write` has stored."""
    return json.loads(CURRENT.read_text())
