"""A cluster of the previous release is upgraded, taken back and upgraded again, while in use."""

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import raftpi
from raftpi.coordination import FEATURE_LEVEL
from tests.deployment.boards.background import running
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.board_cluster import BoardCluster
from tests.deployment.boards.deployment import Deployment
from tests.deployment.boards.owner import Owner
from tests.deployment.boards.test_gateway import request
from tests.integration.compatibility.versions import RELEASES
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

LIMIT_S = 60
PROGRAM = """
import signal, sys
from raftpi.client import Client
with Client(key=sys.argv[1]) as client, client.lease(10) as lease:
    client.put("kept/plain", "1")
    client.put("kept/leased", "2", lease=lease)
    with client.lock("heater", ttl_s=10):
        signal.pause()
"""


@pytest.fixture
def owner(bench: Bench, tmp_path: Path) -> Iterator[Owner]:
    """Install the previous release on the new boards."""
    cluster = BoardCluster(bench, Deployment(bench, tmp_path), tmp_path)
    owner = Owner(cluster, tmp_path, RELEASES[-1])
    owner.add_use()
    with owner.use.watching():
        owner.install_old_release()
        owner.check_use()
        yield owner


def old_program(owner: Owner) -> list[str]:
    """Return the command that runs PROGRAM with the library of the previous release."""
    environment = ["env", f"--chdir={owner.old_tree}", f"PYTHONPATH={owner.old_tree}"]
    return [*environment, sys.executable, "-c", PROGRAM, str(owner.deployment.key)]


def ask(owner: Owner, *words: str) -> Any:
    return json.loads(owner.deployment.raftpi(*words, "--json"))


def versions(owner: Owner) -> list[str]:
    """Return the version of each board, from `raftpi upgrade status`."""
    owner.wait_until_healthy()
    status = ask(owner, "upgrade", "status")
    assert status["level"] == FEATURE_LEVEL
    return [node["version"] for node in sorted(status["nodes"], key=lambda node: node["id"])]


def check_gateways(owner: Owner) -> None:
    """The inventory has opened them, so other computers reach them with the same token."""
    for number in owner.addresses:
        answers = [request(owner.cluster, number, "/client/status", role=r) for r in ("read", "")]
        assert [status for status, _ in answers] == [200, 401]


def doctor(owner: Owner, number: int) -> str:
    return owner.cluster.board(number).attempt("/usr/local/bin/raftpi", "doctor", "--json").stdout


def upgrade_again(owner: Owner, plain: dict[str, Any]) -> None:
    """The history of a key has outlasted the upgrade and the way back."""
    owner.play("upgrade.yml")
    assert versions(owner) == [raftpi.__version__] * 3
    changes = ask(owner, "history", plain["key"])["changes"]
    assert [(one["revision"], one["value"]) for one in changes] == [(plain["revision"], "1")]


def test_upgrade_and_back_with_keys_a_lease_and_a_lock(owner: Owner, tmp_path: Path) -> None:
    old, new = owner.old_wheel.name.split("-")[1], raftpi.__version__
    assert old != new
    assert versions(owner) == [old] * 3
    owner.deployment.use_dist(owner.new_wheel, owner.old_wheel)
    owner.write_inventory()

    def stored() -> tuple[Any, Any]:
        return ask(owner, "list", "kept/")["entries"], ask(owner, "locks", "heater")["locks"]

    with running(old_program(owner), tmp_path / "program.log"), owner.cluster.writing() as writing:
        wait_until(lambda: any(lock["token"] for lock in stored()[1]), "the lock is held", LIMIT_S)
        before = stored()
        leased, plain = before[0]
        assert (leased["value"], plain["value"]) == ("2", "1")

        places = owner.use.observer.history["mosquitto"]
        owner.deployment.raftpi("one-board", "move", "mosquitto", "pi2")
        wait_until(lambda: places[-1].name == "pi2", "the broker has moved")
        count = len(places)
        owner.play("upgrade.yml", "--limit", "pi1")
        owner.check_use()
        assert versions(owner) == [new, old, old]
        check_gateways(owner)
        assert f"some run raftpi {old}" in doctor(owner, 1)
        assert f"some run raftpi {new}" in doctor(owner, 2)

        owner.play("upgrade.yml")
        assert versions(owner) == [new] * 3
        check_gateways(owner)
        assert "some run raftpi" not in doctor(owner, 1)
        assert stored() == before
        owner.check_use()
        assert len(places) <= count + 1
        fence = places[-1].run("systemctl", "show", "-pExecStop", "raftpi-fence@mosquitto")
        assert "--job-mode=ignore-dependencies" in fence

        owner.play("upgrade.yml", "-e", f"raftpi_wheel={owner.old_wheel}")
        assert versions(owner) == [old] * 3
        check_gateways(owner)
        assert stored() == before
        owner.check_use()

        upgrade_again(owner, plain)
        assert stored() == before
        owner.check_use()
        writing.wait_for_progress()
    assert writing.record().failed() == []
    writing.assert_no_write_lost()
    wait_until(lambda: stored() == ([plain], []), "the leases of the program have expired", LIMIT_S)
