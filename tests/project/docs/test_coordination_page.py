"""The sessions in COORDINATION.md print what the page shows, and its programs survive an outage."""

import doctest
import os
import re
import signal
import subprocess
import sys
from contextlib import closing, contextmanager

import pytest

from raftpi.client import Client
from raftpi.testing.nodes import Nodes
from tests import ROOT
from tests.project.docs.blocks import blocks
from tests.support.waiting import wait_until

PAGE = ROOT / "docs" / "COORDINATION.md"
SESSION = re.compile(r"^```pycon\n(.*?)^```$", re.MULTILINE | re.DOTALL)


@pytest.mark.slow
def test_the_sessions_print_what_the_page_shows(tmp_path, monkeypatch) -> None:
    text = "\n".join(SESSION.findall(PAGE.read_text(encoding="utf-8")))
    with closing(Nodes(tmp_path)) as nodes:
        nodes.heal()
        monkeypatch.setenv("RAFTPI_ENDPOINTS", nodes.endpoints)
        test = doctest.DocTestParser().get_doctest(text, {}, PAGE.name, None, 0)
        result = doctest.DocTestRunner(verbose=False).run(test, clear_globs=False)
        test.globs["client"].close()
    assert result.attempted > 20
    assert result.failed == 0


@contextmanager
def first_program(containing, nodes, log):
    """Run the page's first program with this text, and write its output to `log`."""
    code = blocks("docs/COORDINATION.md", "python", containing)[0]
    environment = os.environ | {"RAFTPI_ENDPOINTS": nodes.endpoints, "PYTHONPATH": str(ROOT)}
    command = [sys.executable, "-u", "-c", code]
    with log.open("w") as file, subprocess.Popen(command, env=environment, stdout=file) as process:
        try:
            yield process
        finally:
            process.kill()


def wait_for_line(log, start):
    def is_last():
        return "".join(log.read_text().splitlines()[-1:]).startswith(start)

    wait_until(is_last, f"{log.name} ends with {start}", 90)


def kill(nodes, node_ids):
    for node_id in node_ids:
        nodes.local.kill(node_id)


@pytest.mark.slow
def test_the_first_watch_and_the_first_lock_survive_a_lost_quorum(tmp_path) -> None:
    watch_log, lock_log = tmp_path / "watch.log", tmp_path / "lock.log"
    with closing(Nodes(tmp_path / "cluster")) as nodes, Client(nodes.endpoints, 30) as client:
        nodes.heal()
        client.put("room/attic", "18")
        client.put("room/bath", "22")
        with (
            first_program("client.watch(", nodes, watch_log) as watcher,
            first_program("client.lock(", nodes, lock_log),
        ):
            wait_for_line(watch_log, "current ['room/attic 18', 'room/bath 22']")
            wait_for_line(lock_log, "heater on")
            (before,) = client.locks()

            kill(nodes, [1, 2])
            wait_for_line(watch_log, "stale")
            wait_for_line(lock_log, "trying again")
            assert lock_log.read_text().splitlines()[:2] == ["heater on", "heater off"]

            # The watch buffer holds 3 MiB, so only a reset tells the paused watch of the deletion.
            watcher.send_signal(signal.SIGSTOP)
            nodes.heal()
            client.delete("room/attic")
            for _ in range(8):
                client.put("large", bytes(1_000_000))
            watcher.send_signal(signal.SIGCONT)

            wait_for_line(watch_log, "current ['room/bath 22']")
            wait_for_line(lock_log, "heater on")
            (after,) = client.locks()
            assert after.token > before.token


@pytest.mark.slow
def test_the_work_of_the_asyncio_program_ends_when_the_lock_is_lost(tmp_path) -> None:
    log = tmp_path / "log"
    with closing(Nodes(tmp_path / "cluster")) as nodes, Client(nodes.endpoints, 30) as client:
        nodes.heal()
        with first_program("AsyncClient()", nodes, log):
            wait_for_line(log, "heater on")
            client.expire_lease(client.locks()[0].lease)
            wait_until(lambda: log.read_text().count("heater on") == 2, "it heats again", 90)
    said = [line.partition(":")[0] for line in log.read_text().splitlines()]
    assert said == ["heater on", "heater off", "trying again", "heater on"]
