"""examples/job_queue, with real workers and nodes."""

import os
import runpy
import subprocess
import sys

import pytest

from raftpi.client import Client
from raftpi.errors import LeaseLost
from tests import ROOT
from tests.integration.cluster.waiting import wait_until_whole
from tests.support.fake_node import FakeCluster
from tests.support.growing_file import complete_lines
from tests.support.next_cluster import set_up_again
from tests.support.waiting import wait_until

PROGRAM = ROOT / "examples/job_queue/jobs.py"


@pytest.mark.soak
def test_four_workers_run_each_job_once_while_leaders_are_killed(three, tmp_path) -> None:
    environment = os.environ | {"RAFTPI_ENDPOINTS": ",".join(three.endpoints())}
    outputs = [tmp_path / f"worker{number}" for number in range(4)]
    added, workers = [], []

    def started():
        return [line.split()[1] for one in outputs for line in complete_lines(one)]

    try:
        for output in outputs:
            with output.open("w") as file:
                command = [sys.executable, PROGRAM, "work"]
                workers.append(subprocess.Popen(command, stdout=file, env=environment))
        for turn in range(3):
            leader = wait_until_whole(three)
            names = [f"{turn}-{number}.jpg" for number in range(24)]
            subprocess.run([sys.executable, PROGRAM, "add", *names], env=environment, check=True)
            wait_until(lambda: len(started()) >= len(added) + 4, "the new jobs run")
            added.extend(names)
            three.kill(leader)
            three.start_node(leader)
        with Client(three.endpoints()) as client:
            wait_until(lambda: client.get("jobs").json() == {}, "the queue is empty")
    finally:
        for worker in workers:
            worker.terminate()
        codes = [worker.wait() for worker in workers]
    assert sorted(started()) == sorted(added)
    assert all(output.read_text() for output in outputs)
    assert codes == 4 * [0]


def test_steps_can_be_repeated_and_the_job_of_a_dead_worker_goes_to_another(request) -> None:
    add, take, finish = map(runpy.run_path(str(PROGRAM)).get, ("add", "take", "finish"))
    cluster = FakeCluster()
    request.addfinalizer(cluster.close)
    with Client(cluster.endpoints) as client:
        first, second = client.lease(600), client.lease(600)
        assert take(client, first) is None
        add(client, ["a", "b", "c"])
        assert [take(client, one) for one in (first, first, second)] == ["a", "a", "b"]
        add(client, ["a"])
        finish(client, second)
        finish(client, second)
        assert client.get("jobs").json() == {"a": first.id, "c": None}
        cluster.expire(first.id)
        assert take(client, second) == "a"
        finish(client, first)
        assert client.get("jobs").json() == {"a": second.id, "c": None}


@pytest.mark.parametrize("step", ["take", "finish"])
def test_a_worker_leaves_its_namesake_in_the_next_cluster_alone(request, step) -> None:
    program = runpy.run_path(str(PROGRAM))
    cluster = FakeCluster()
    request.addfinalizer(cluster.close)
    with Client(cluster.endpoints) as client, Client(cluster.endpoints) as other:
        old = client.lease(600)
        set_up_again(cluster, index=old.id - 1)
        new = other.lease(600)
        program["add"](other, ["a"])
        assert (new.id, program["take"](other, new)) == (old.id, "a")
        with pytest.raises(LeaseLost):
            program[step](client, old)
        assert other.get("jobs").json() == {"a": new.id}
