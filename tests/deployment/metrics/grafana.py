"""What the dashboard would show. Grafana does not run: this asks and colours as it does.

Sources: `fieldDisplay.ts` and `displayProcessor.ts` in Grafana's package `grafana-data`.
"""

import json
import math
import re
from typing import NamedTuple

from tests import ROOT

DASHBOARD = json.loads((ROOT / "docs/grafana-dashboard.json").read_text())
PANELS = {panel["title"]: panel for panel in DASHBOARD["panels"]}
# A new data source assumes this, whatever Prometheus does. With one hour on a screen, it is also
# the step between two points.
ASSUMED_SCRAPE_S = 15
POINT_COUNT = 240
DEFAULT_STEPS = [{"value": None, "color": "green"}, {"value": 80, "color": "red"}]
NO_DATA = "no data"


class Shown(NamedTuple):
    """One value of a tile: a number or a text, and its colour. "text" is the neutral colour."""

    value: float | str
    color: str


def shown(panel, value):
    """Return what a tile makes of a number, or of None if its queries have no result."""
    defaults = panel["fieldConfig"]["defaults"]
    steps = defaults.get("thresholds", {}).get("steps", DEFAULT_STEPS)
    # Without data, a tile has the colour of its first step.
    color = steps[0]["color"]
    for step in steps[1:]:
        if value is not None and value >= step["value"]:
            color = step["color"]
    color = defaults.get("color", {}).get("fixedColor", color)
    if value is None:
        return Shown(defaults.get("noValue", "No data"), color)
    for mapping in defaults.get("mappings", []):
        if result := mapping["options"].get(f"{value:g}"):
            return Shown(result["text"], result["color"])
    return Shown(value, color)


class Screen:
    """The panels at one moment. `speedup` divides all durations, as in `Prometheus`."""

    def __init__(self, prometheus, now_s, speedup):
        self._prometheus = prometheus
        self._now_s = now_s
        self._step_s = ASSUMED_SCRAPE_S / speedup
        self._end_s = now_s // self._step_s * self._step_s
        self.jobs = self._jobs()

    def present(self, panel):
        """Return by their legends the values of a tile, or those at the right edge of a graph."""
        if panel["type"] == "stat":
            return self._tile(panel)
        assert panel["type"] == "timeseries"
        last_points = {name: points[-1] for name, points in self.series(panel).items()}
        edge_s = self._end_s - self._step_s / 2
        return {name: value for name, (at_s, value) in last_points.items() if at_s > edge_s}

    def series(self, panel):
        """Return the points (time, value) of all queries of a panel by their legends."""
        found = {}
        for target in panel["targets"]:
            for series in self._ask(target):
                name = _legend(target, series["metric"])
                pairs = series.get("values") or [series["value"]]
                points = [(at_s, float(value)) for at_s, value in pairs]
                if points := [point for point in points if not math.isnan(point[1])]:
                    assert name not in found, f"{panel['title']} has two series {name!r}"
                    found[name] = points
        return found

    def _jobs(self):
        """Return the choices of the variable `job`. Panels show the first."""
        (variable,) = (one for one in DASHBOARD["templating"]["list"] if one["name"] == "job")
        query = re.fullmatch(r"query_result\((.*)\)", variable["query"])[1]
        jobs = []
        for series in self._prometheus.ask("query", query=query, time=self._now_s)["result"]:
            labels = ", ".join(f'{name}="{value}"' for name, value in series["metric"].items())
            jobs += re.findall(variable["regex"].strip("/"), f"{{{labels}}} 1 {self._now_s:.0f}000")
        return jobs

    def _tile(self, panel):
        """Return the last value of each series, however old that is."""
        values = {name: points[-1][1] for name, points in self.series(panel).items()}
        tile = {name: shown(panel, value) for name, value in (values or {NO_DATA: None}).items()}
        if panel.get("options", {}).get("textMode") == "name":
            return {name: one.color for name, one in tile.items()}
        return tile

    def _ask(self, target):
        query = target["expr"].replace("$job", self.jobs[0] if self.jobs else "")
        query = query.replace("$__rate_interval", f"{round(4000 * self._step_s)}ms")
        if target.get("instant") and not target.get("range"):
            return self._prometheus.ask("query", query=query, time=self._now_s)["result"]
        start_s = self._end_s - POINT_COUNT * self._step_s
        times = {"start": start_s, "end": self._end_s, "step": self._step_s}
        return self._prometheus.ask("query_range", query=query, **times)["result"]


def _legend(target, labels):
    return re.sub(r"\{\{(\w+)\}\}", lambda name: labels.get(name[1], ""), target["legendFormat"])
