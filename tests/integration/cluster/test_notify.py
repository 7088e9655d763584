"""`raftpi notify` with a real daemon and receiver, on virtual time."""

import itertools
import shutil
import time
from pathlib import Path

import pytest

from raftpi.cli import connection
from raftpi.cli.device_reports import Report
from raftpi.cli.main import main
from raftpi.client import Client
from raftpi.config.file import load_config
from raftpi.config.report_file import read_report, report_path
from raftpi.health.cluster_health import assess
from raftpi.notify import check
from raftpi.notify.state import state_paths
from tests.support.receiver import receiving, requests
from tests.support.waiting import wait_until


@pytest.mark.slow
def test_an_outage_is_told_once_and_its_end_after_a_reboot(make_cluster, tmp_path, monkeypatch):
    cluster = make_cluster(1)
    path, log = cluster.node(1).config, tmp_path / "requests"
    config, settings = load_config(path), Path(path).with_name("notify.toml")
    in_memory, on_disk = state_paths(config)

    def run(minute, *words):
        monkeypatch.setattr(check, "now_s", lambda: (minute * 60, time.time()))
        return main(["notify", "--config", path, *words])

    cluster.start()
    assert run(0, "--test") == 10
    wait_until(lambda: run(0) == 0 and on_disk.exists(), "it compares without a destination")
    written_ns = on_disk.stat().st_mtime_ns
    with receiving(log) as url:
        working = f'url = "{url}/topic"\nheartbeat_url = "{url}/ping"'
        settings.write_text(working)
        settings.chmod(0o644)
        assert (run(2, "--test"), run(2)) == (10, 1)
        settings.chmod(0o600)
        assert run(2, "--test") == 0
        wait_until(lambda: run(2) == 0 and len(requests(log, "GET")) == 2, "a heartbeat", 60)
        assert on_disk.stat().st_mtime_ns == written_ns

        cluster.kill(1)
        with monkeypatch.context() as patch:
            patch.setattr(connection, "SURVEY_TIMEOUT_S", 0.1)
            settings.write_text(f'url = "{url}/503"')
            assert (run(4), run(10)) == (0, 1)
            report = read_report(report_path(config))
            assert report.status.delivery_failure == "url: HTTP status 503"
            settings.write_text(working)
            assert (run(12), run(60)) == (0, 0)
        assert len(requests(log, "GET")) == 2

        shutil.rmtree(in_memory.parent)
        cluster.start()
        wait_until(lambda: run(2) == 0 and len(requests(log, "GET")) == 3, "a heartbeat")
        assert (run(8), run(60)) == (0, 0)
    texts = [one["body"].split(".")[0] for one in requests(log) if one["path"] == "/topic"]
    assert texts[0].startswith("Test message")
    assert texts[1:] == ["The cluster is down", "The cluster is healthy"]
    assert cluster.clean() == (settings,)


@pytest.mark.soak
def test_the_verdict_names_the_board_whose_entries_are_gone(make_cluster, monkeypatch):
    monkeypatch.setattr("raftpi.cli.commands.notify._stored_problems", lambda *_: [])
    cluster = make_cluster(3)
    paths = [Path(cluster.node(number).config) for number in (1, 2, 3)]
    for path in paths:
        path.with_name("notify.toml").touch(0o600)
    for path in paths[:2]:
        path.with_name("one-board.toml").write_text("[heater]")
    cluster.start()
    for path in paths:
        assert main(["notify", "--config", str(path)]) == 0

    def named():
        ids = [problem.id for problem in assess(client.survey()).problems]
        return [problem_id for problem_id in ids if problem_id.startswith("entries_")]

    with Client(cluster.endpoints()) as client:
        wait_until(lambda: named() == ["entries_differ:pi3"], "pi3 is named", 60)


@pytest.mark.slow
def test_a_device_that_refused_its_files_is_told(make_cluster, tmp_path, monkeypatch):
    cluster, log = make_cluster(1), tmp_path / "requests"
    path = cluster.node(1).config
    settings, minutes = Path(path).with_name("notify.toml"), itertools.count(0, 2)

    def is_told():
        uptime_s = next(minutes) * 60
        monkeypatch.setattr(check, "now_s", lambda: (uptime_s, time.time()))
        main(["notify", "--config", path])
        return any("attic has not applied" in one["body"] for one in requests(log))

    cluster.start()
    with receiving(log) as url, Client(cluster.endpoints(), timeout_s=30) as client:
        settings.touch(0o600)
        settings.write_text(f'url = "{url}/topic"')
        client.put("raftpi/devices/attic/etc/x", Report(b"x/", True, 1, "it failed").packed())
        wait_until(is_told, "the owner is told", 60)
