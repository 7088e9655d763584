"""docs/alerts.yml: Prometheus accepts the rules, and they fire only if there is a problem."""

import re

import pytest

from tests import ROOT
from tests.deployment.metrics.promtool import promtool

ALERTS = ROOT / "docs/alerts.yml"
PAGE = ROOT / "docs/MONITORING.md"


def known_metrics() -> set[str]:
    """Return the metrics in docs/MONITORING.md. tests/unit/web/test_metrics.py checks this list."""
    rows = re.findall(r"^\| `(raftpi_\w+)` \| (\w+) ", PAGE.read_text(), re.M)
    names = {name for name, kind in rows if kind != "histogram"}
    return names | {f"{name}_bucket" for name, kind in rows if kind == "histogram"}


def test_prometheus_accepts_the_rules() -> None:
    assert "18 rules found" in promtool("check", "rules", ALERTS)


@pytest.mark.slow
def test_each_alert_fires_only_if_there_is_a_problem() -> None:
    promtool("test", "rules", ROOT / "tests/deployment/metrics/alerts.yml")


def test_an_outage_is_an_alert_however_long_it_lasts() -> None:
    promtool("test", "rules", ROOT / "tests/deployment/metrics/long_outage.yml")


def test_the_rules_use_only_existing_metrics() -> None:
    used = set(re.findall(r"\braftpi_\w+", ALERTS.read_text()))
    assert used
    assert used <= known_metrics()


def test_the_documentation_lists_every_alert_with_its_severity() -> None:
    rules = re.findall(r"- alert: (\w+)\n(?:.*\n)*?.*severity: (\w+)", ALERTS.read_text())
    listed = re.findall(r"^\| `(Raftpi\w+)` \| (\w+) ", PAGE.read_text(), re.M)
    assert listed == rules
