"""A real Prometheus with the manual's prometheus.yml as its whole configuration."""

import json
import re
import subprocess
import urllib.parse
import urllib.request

from tests import ROOT
from tests.support.waiting import wait_until

ADDRESS = "127.0.0.1:9090"
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))
_UNITS_S = {"s": 1, "m": 60, "h": 3600, "d": 86_400, "w": 604_800}


class Prometheus:
    """It runs until its process namespace ends.

    `speedup` divides all durations in the configuration and in the alerts. With 1, only the path of
    the token differs from what users have.
    """

    def __init__(self, program, directory, token, speedup):
        self.token_path = directory / "raftpi.token"
        self.token_path.write_text(token)
        manual = (ROOT / "docs/MONITORING.md").read_text()
        settings = re.search(r"(?s)```yaml\n(# prometheus.yml.*?)```", manual)[1]
        settings = settings.replace("/etc/prometheus/raftpi.token", str(self.token_path))
        (directory / "prometheus.yml").write_text(_faster(settings, speedup))
        alerts = (ROOT / "docs/alerts.yml").read_text()
        (directory / "alerts.yml").write_text(_faster(alerts, speedup))
        options = [
            f"--config.file={directory}/prometheus.yml",
            f"--storage.tsdb.path={directory}/tsdb",
            f"--web.listen-address={ADDRESS}",
        ]
        with (directory / "prometheus.log").open("wb") as log:
            subprocess.Popen([program, *options], stdout=log, stderr=log)

    def wait_until_ready(self):
        def is_ready():
            try:
                return self.ask("rules")["groups"]
            except OSError:
                return False

        wait_until(is_ready, "Prometheus has loaded the alerts", 60)

    def ask(self, path, **parameters):
        url = f"http://{ADDRESS}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
        with HTTP.open(url, timeout=60) as answer:
            return json.load(answer)["data"]

    def alerts(self):
        """Return for each rule its pending and firing alerts, with `state` and `labels`."""
        rules = [rule for group in self.ask("rules")["groups"] for rule in group["rules"]]
        assert not [rule["lastError"] for rule in rules if rule["health"] == "err"]
        return {rule["name"]: rule["alerts"] for rule in rules}

    def ever_fired(self):
        """Return the names of the alerts that have fired since the start."""
        query = 'last_over_time(ALERTS{alertstate="firing"}[1d])'
        return {one["metric"]["alertname"] for one in self.ask("query", query=query)["result"]}


def _faster(text, speedup):
    def divided(match):
        return f"{match[1]}{int(match[2]) * _UNITS_S[match[3]] * 1000 // speedup}ms"

    return text if speedup == 1 else re.sub(r"(for: |interval: |\[)(\d+)([smhdw])\b", divided, text)
