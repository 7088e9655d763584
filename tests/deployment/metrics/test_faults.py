"""With a real Prometheus and a real cluster, alerts and panels show the truth in each fault."""

import subprocess
import sys

import pytest
import yaml

from tests import ROOT
from tests.deployment.metrics import expected, grafana
from tests.deployment.metrics.faults import FAULTS
from tests.support.programs import need

UNSHARE = [
    "unshare",
    "--map-root-user",
    "--net",
    "--mount",
    "--pid",
    "--fork",
    "--kill-child",
    "--mount-proc",
]


def run_faults(directory, *faults, speedup):
    prometheus = need("prometheus", "Run `make metrics-environment`.")
    need("ip", package="iproute2")
    need("sysctl", package="procps")
    need("unshare", package="util-linux")
    if subprocess.run([*UNSHARE, "true"], check=False).returncode:
        pytest.skip("this machine allows no user namespaces")
    program = [sys.executable, "-m", "tests.deployment.metrics.faults", prometheus, directory]
    done = subprocess.run([*UNSHARE, *program, str(speedup), *faults], cwd=ROOT, check=False)
    assert done.returncode == 0


def test_each_alert_and_each_panel_has_an_expected_value():
    groups = yaml.safe_load((ROOT / "docs/alerts.yml").read_text())["groups"]
    assert [rule["alert"] for group in groups for rule in group["rules"]] == list(expected.ALERTS)
    assert [panel["title"] for panel in grafana.DASHBOARD["panels"]] == list(expected.PANELS)


@pytest.mark.soak
def test_a_power_cut_with_a_prometheus_that_waits_less(tmp_path):
    run_faults(tmp_path, "power_cut_of_all", "all_boards_off", speedup=15)


@pytest.mark.soak
@pytest.mark.parametrize("fault", FAULTS)
def test_each_fault_with_the_files_of_the_manual(tmp_path, fault):
    run_faults(tmp_path, fault, speedup=1)
