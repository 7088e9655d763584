"""The stored results of this version, bench/results/VERSION.json."""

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

CURRENT = Path(__file__).parent / "results" / f"{__version__}.json"

# By profile, row and system: the value of each round under "value", and other measured figures.
Results = dict[str, dict[str, dict[str, dict[str, list[float]]]]]


def write(results: Results) -> None:
    """Replace the stored results."""
    models = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    document = {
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
        "results": results,
    }
    text = json.dumps(document, indent=1)
    one_line_a_list = re.sub(r"\[[^]]*]", lambda found: json.dumps(json.loads(found[0])), text)
    CURRENT.write_text(one_line_a_list + "\n")


def read() -> dict[str, Any]:
    """Return what `write` has stored."""
    return json.loads(CURRENT.read_text())
