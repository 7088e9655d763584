"""Three boards run the real check on virtual time. Their daemons and the receiver are simulated."""

import shutil
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from raftpi.config.file import load_config
from raftpi.config.report_file import Report, read_report, report_path
from raftpi.health.cluster_health import assess
from raftpi.health.replicas import Comparison
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.notify import check
from raftpi.notify.delivery import NotSent
from raftpi.status import Offline
from tests.support.fake_feeds import make_status

ALL = (1, 2, 3)
FIRST_WALL_S = 1_800_000_000


class Arrived(NamedTuple):
    minute: int
    board: int
    text: str


class Boards:
    """`answer` is the failure that the receiver reports after it has taken a text."""

    def __init__(self, directory, monkeypatch):
        cluster = LocalCluster.create(directory / "c", nodes=3)
        self.configs, self.settings = {}, {}
        for n in ALL:
            config = load_config(cluster.node(n).config)
            node = replace(config.node, runtime=directory / f"run{n}")
            self.configs[n] = replace(config, node=node)
            self.settings[n] = Path(cluster.node(n).config).with_name("notify.toml")
            self.settings[n].touch(0o600)
            self.settings[n].write_text('url = "http://localhost/"')
        self.minute, self.answer, self.heartbeats = 0, "", []
        self.comparison = Comparison()
        self.changes = {n: {} for n in ALL}
        self._reports = dict.fromkeys(ALL, Report())
        self._boot_minutes = dict.fromkeys(ALL, 0)
        monkeypatch.setattr(check, "now_s", self._now_s)
        monkeypatch.setattr(check, "send_message", self._receive)
        monkeypatch.setattr(check, "send_heartbeat", self._beat)
        monkeypatch.setattr("raftpi.system.durable_file.sync_file", lambda _fd: None)

    def run(self, minutes, *, off=(), cut=(), has_internet=True, step=2):
        """Return the messages of this time. `off` have no power, and `cut` no network."""
        self._off, self._cut, self._has_internet, self._arrived = off, cut, has_internet, []
        for _ in range(0, minutes, step):
            self.minute += step
            for self._board in sorted(set(ALL) - set(off)):
                n = self._board
                report_path(self.configs[n]).parent.mkdir(exist_ok=True)
                one = check.Check(self.configs[n], self.settings[n], lambda n=n: self.survey(n))
                one.run(lambda: self.comparison)
            for n in off:
                shutil.rmtree(report_path(self.configs[n]).parent, ignore_errors=True)
                self._boot_minutes[n] = self.minute
            # The timers fire together, so no board sees what another has just done.
            self._reports = {n: read_report(report_path(self.configs[n])) or Report() for n in ALL}
        return self._arrived

    def survey(self, asker):
        seen = {asker} if asker in self._cut else set(ALL) - {*self._off, *self._cut}
        leader = min(seen) if len(seen) > 1 else 0
        return [
            self._status(n, leader) if n in seen else Offline(id=n, name=f"pi{n}", endpoint="")
            for n in ALL
        ]

    def ids(self):
        """Return the ids that `raftpi status --check` shows on pi2."""
        return [one.id for one in assess(self.survey(2)).problems]

    def _status(self, n, leader):
        status, compared_s, problems = self._reports[n]
        age_us = (self._now_s()[1] - compared_s) * 10**6 if compared_s else -1
        report = replace(status, written_us_ago=0, compared_us_ago=age_us)
        role = "leader" if n == leader else "follower"
        values = {"role": role, "leader": leader, "report": report, "problems": problems}
        return make_status(n, **values | self.changes[n])

    def _now_s(self):
        return (self.minute - self._boot_minutes[self._board]) * 60, FIRST_WALL_S + self.minute * 60

    def _receive(self, _settings, text):
        if self._board in self._cut or not self._has_internet:
            return {"url": NotSent("Network is unreachable")}
        self._arrived.append(Arrived(self.minute, self._board, text))
        return {"url": self.answer}

    def _beat(self, _settings):
        self.heartbeats.append(self.minute)
        return {"heartbeat_url": "" if self._has_internet else "Network is unreachable"}
