"""Prometheus watches a real cluster through faults, and what it shows is compared with the truth.

`python -m tests.deployment.metrics.faults PROMETHEUS DIRECTORY SPEEDUP FAULT...` causes these
faults one after the other, and then ends them. Run it in network, mount and process namespaces of
its own.
"""

import sys
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import repeat
from pathlib import Path

import zmq

from tests.deployment.metrics import expected, grafana
from tests.deployment.metrics.boards import CLIENT_ENDPOINTS, NAMES, RAFTPI, Boards
from tests.deployment.metrics.prometheus import Prometheus
from tests.support.waiting import WaitTimeout, wait_until

LOG_ENTRY_COUNT = 100 * expected.COMMITS_PER_STEP
# The longest wait of an alert that must fire is two minutes.
SETTLE_S = 240


class Trial:
    """A cluster with its Prometheus. `leader` is the last one that was seen."""

    def __init__(self, program, directory, speedup):
        self.boards = Boards(directory)
        self.boards.start(*NAMES)
        self.leader = None
        self.is_stalled = False
        # The boards whose gateways run, but cannot be scraped.
        self.unreached = set()
        self.expected_alerts = set()
        self._speedup = speedup
        self._step_s = grafana.ASSUMED_SCRAPE_S / speedup
        self._fill_log()
        self.prometheus = Prometheus(program, directory, self.boards.reading_token, speedup)
        self.prometheus.wait_until_ready()

    def followers(self):
        return [name for name in NAMES if name != self.leader]

    def check(self, state):
        """Wait until all alerts and panels show the truth at the same time."""
        began_s = time.monotonic()
        differences = []

        def is_true():
            differences[:] = self._differences(time.monotonic() - began_s)
            return not differences

        try:
            waited_s = wait_until(is_true, state, SETTLE_S, poll_s=self._step_s / 2)
        except WaitTimeout as error:
            raise AssertionError("\n".join([str(error), *differences])) from None
        print(f"{state}: true after {waited_s:.0f} s", flush=True)

    def check_past(self):
        """Check that nothing untrue was shown between the checks."""
        screen = grafana.Screen(self.prometheus, time.time(), self._speedup)
        (points,) = screen.series(grafana.PANELS["Entries committed"]).values()
        assert max(rate for _, rate in points) * self._step_s <= expected.COMMITS_PER_STEP, points
        # With shorter waits, a busy computer or the start of a board is enough for an alert.
        if self._speedup == 1:
            assert self.prometheus.ever_fired() <= self.expected_alerts

    def _fill_log(self):
        """Write many entries, and have a message refused, so that each graph has data."""
        with self.boards.client() as client, ThreadPoolExecutor(10) as pool:
            # One call waits for the cluster. Many would take the processors from its start.
            client.put("started", "yes")
            list(pool.map(client.put, map(str, range(LOG_ENTRY_COUNT)), repeat("on")))
            with zmq.Context() as context, context.socket(zmq.DEALER) as socket:
                socket.connect(CLIENT_ENDPOINTS[0])
                socket.send(b"no request")
                wait_until(
                    lambda: any("garbage from clients" in s.counters for s in client.status())
                )

    def _differences(self, lasted_s):
        boards = self.boards
        statuses = {name: boards.status(name) for name in boards.daemons.keys() - self.unreached}
        if None in statuses.values():
            return [f"a node does not answer: {statuses}"]
        truth = expected.Truth(
            daemons=set(boards.daemons),
            gateways=boards.gateways.keys() - self.unreached,
            statuses=statuses,
            is_stalled=self.is_stalled,
            lasted_s=lasted_s,
            step_s=self._step_s,
        )
        if truth.can_write and not boards.write(min(boards.daemons)):
            return ["a write has failed"]
        if any(bool(status["leader"]) != truth.has_leader for status in statuses.values()):
            return [f"{len(boards.daemons)} daemons run, and the leader is {truth.leader}"]
        self.leader = truth.leader or self.leader
        return [*self._wrong_alerts(truth), *self._wrong_panels(truth)]

    def _wrong_alerts(self, truth):
        for name, alerts in self.prometheus.alerts().items():
            # The seven minutes of RaftpiProblem are left to promtool.
            raised = [one for one in alerts if one["state"] == "firing" or name == "RaftpiProblem"]
            found = {_subject(one["labels"]) for one in raised}
            wanted = expected.ALERTS[name](truth)
            if wanted:
                self.expected_alerts.add(name)
            if wanted != found:
                yield f"{name} fires for {found}, not for {wanted}"

    def _wrong_panels(self, truth):
        screen = grafana.Screen(self.prometheus, time.time(), self._speedup)
        if screen.jobs != [expected.JOB]:
            yield f"the dashboard offers the clusters {screen.jobs}"
        for title, panel in grafana.PANELS.items():
            found = screen.present(panel)
            if title == "Requests over HTTP":
                # Requests that failed earlier, as during a start, leave a line at 0.
                found = {code: rate for code, rate in found.items() if rate}
            wanted = expected.PANELS[title](truth)
            if wanted != found:
                yield f"{title} shows {found}, not {wanted}"


def _subject(labels):
    """Return the board that an alert names, or else its job."""
    return labels.get("peer") or labels.get("instance", labels["job"]).removesuffix(".local:8000")


def one_board_off(trial):
    trial.boards.cut_power(trial.leader)


def two_boards_off(trial):
    trial.boards.cut_power(trial.leader, trial.followers()[0])


def all_boards_off(trial):
    trial.boards.cut_power(*trial.boards.daemons)


def one_daemon_stopped(trial):
    trial.boards.stop_daemon(trial.followers()[0])


def all_daemons_stopped(trial):
    for name in NAMES:
        trial.boards.stop_daemon(name)


def power_cut_of_all(trial):
    """One board starts first. Without a leader, it does not know what is committed."""
    trial.boards.cut_power(*trial.boards.daemons)
    trial.boards.start(trial.leader)
    wait_until(lambda: trial.boards.status(trial.leader), "the first board has started", 60)
    assert trial.boards.status(trial.leader)["commit_index"] < LOG_ENTRY_COUNT


def no_commits(trial):
    """The leader's large packets get lost. One large value then blocks all later writes."""
    boards, leader = trial.boards, trial.leader
    boards.add_tunnel(leader, "peers")
    trial.is_stalled = True
    assert not boards.write(leader, bytes(2000), timeout_s=3)
    assert not boards.write(leader, timeout_s=3)
    wait_until(lambda: "tcp_mtu_probing" in boards.journal(leader), "the journal says it", 60)
    # A follower does not get the leader's status, which is a large packet.
    for name in (leader, trial.followers()[0]):
        check = [*RAFTPI, "status", "--check", "--config", boards.config(name)]
        exit_code, text = boards.run_on(name, *check)
        assert exit_code == 4, text
        assert f"the leader {leader} has committed nothing" in text


def no_commits_and_no_scrapes(trial):
    """The same, but the leader's metrics get lost on their way to Prometheus too."""
    no_commits(trial)
    trial.boards.add_tunnel(trial.leader, "monitor")
    trial.unreached = {trial.leader}


def token_revoked(trial):
    trial.prometheus.token_path.write_text("revoked")
    trial.unreached = set(NAMES)


FAULTS = {
    fault.__name__: fault
    for fault in (
        one_board_off,
        two_boards_off,
        all_boards_off,
        one_daemon_stopped,
        all_daemons_stopped,
        power_cut_of_all,
        no_commits,
        no_commits_and_no_scrapes,
        token_revoked,
    )
}


def end_faults(trial):
    boards = trial.boards
    boards.start(*NAMES)
    trial.prometheus.token_path.write_text(boards.reading_token)
    trial.unreached = set()
    if trial.is_stalled:
        # The setting that the health check names must be enough.
        for name in NAMES:
            assert boards.run_on(name, "sysctl", "net.ipv4.tcp_mtu_probing=1")[0] == 0
        wait_until(lambda: boards.write(trial.leader), "writes are committed again", 60)
        boards.correct_mtu()
        trial.is_stalled = False


def main(program, directory, speedup, *faults):
    trial = Trial(program, Path(directory), int(speedup))
    trial.check("healthy")
    for name in faults:
        FAULTS[name](trial)
        trial.check(name)
    end_faults(trial)
    trial.check("healthy again")
    trial.check_past()


if __name__ == "__main__":
    main(*sys.argv[1:])
