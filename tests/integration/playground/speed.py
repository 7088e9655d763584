"""Checks the times of a page against their limits, or against a release that meets them.

The limits are for two cores without other work. On a virtual machine, the work of other guests can
double the times for hours. If no visit meets the limits, the ratio to the release decides.
"""

import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from tests import ROOT
from tests.integration.compatibility.versions import release_from_history
from tests.integration.playground.conftest import StaticServer, serving

VISIT_COUNT = 7
# A release that meets the limits, and the bound for the median ratio of a time to its time there.
REFERENCE, TOLERANCE = "e4dc36eb", 1.25

Times = dict[str, float]


@contextmanager
def serving_reference() -> Iterator[StaticServer]:
    """Build the site of `REFERENCE`, and yield a server of it."""
    with TemporaryDirectory() as name:
        folder = Path(name)
        release_from_history(REFERENCE, folder, part=".")
        shutil.copytree(ROOT / "build/playground", folder / "build/playground")  # the downloads
        subprocess.run([sys.executable, "-m", "playground.build"], cwd=folder, check=True)
        with serving(folder / "dist/playground") as server:
            yield server


def shown(title: str, numbers: dict[str, float]) -> dict[str, float]:
    """Print the numbers in one line, and return them."""
    print(f"\n{title}: " + ", ".join(f"{name} {value:.2f}" for name, value in numbers.items()))
    return numbers


def check_speed(measure: Callable[[str], Times], url: str, limits: Times) -> None:
    """Fail unless each time at `url` meets its limit, or is within `TOLERANCE` of `REFERENCE`.

    `measure` visits the site at a URL, and returns a time for each name of `limits`.
    """

    def meets_limits(times: Times) -> bool:
        return all(times[name] < limit for name, limit in limits.items())

    if meets_limits(shown("this version", measure(url))):
        return
    visits = []
    with serving_reference() as reference:
        for _ in range(VISIT_COUNT):
            times = shown("this version", measure(url))
            if meets_limits(times):
                return
            visits.append((times, shown(REFERENCE, measure(reference.url))))
    ratios = {name: median(new[name] / old[name] for new, old in visits) for name in limits}
    shown(f"No visit has met the limits. The ratios to {REFERENCE}", ratios)
    for name, limit in limits.items():
        time = median(new[name] for new, _ in visits)
        assert time < limit or ratios[name] < TOLERANCE, f"{name} is {time}; ratios: {ratios}"
