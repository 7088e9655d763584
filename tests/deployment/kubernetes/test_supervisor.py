"""Real supervisors with their daemons."""

import gzip
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path

import pytest

from raftpi.cli.main import main
from raftpi.client import Client
from raftpi.config.file import load_config
from raftpi.kubernetes.keys import access_from, new_secrets
from raftpi.transport.keys import read_trust
from tests.deployment.kubernetes.fake_api import FakeApi
from tests.deployment.kubernetes.pod import on_network
from tests.deployment.kubernetes.pods import NAMES, Pods
from tests.deployment.kubernetes.test_keys import mount
from tests.support.programs import need
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.slow]


@pytest.fixture
def pods():
    need("openssl")
    # The path of a Unix socket must be short.
    with (
        tempfile.TemporaryDirectory() as root,
        closing(FakeApi(Path(root, "account"))) as api,
        closing(Pods(Path(root), api)) as made,
    ):
        yield made


def found(pods, count):
    pods.scale(count)
    pods.wait_until_whole()
    put(pods, "a")


def put(pods, key):
    with pods.client() as client:
        client.put(key, "1")


def keys(pods):
    with pods.client() as client:
        return [item.key for item in client.list("")]


def listed(pods, node_id):
    config = load_config(pods.paths(node_id).config, {})
    trusted = read_trust(config.security.trusted)
    return [one.id for one in config.members], [one.id for one in trusted.nodes]


def copies(pods, node_id):
    return sorted(path.name for path in pods.paths(node_id).data.glob("set-aside-*"))


def backup(pods):
    path = pods.root / "backup.jsonl.gz"
    command = [sys.executable, "-m", "raftpi", "backup", path, "--config", pods.paths(1).config]
    subprocess.run(command, check=True, capture_output=True)
    return path.read_bytes()


def test_a_client_with_the_secret_for_one_replica_does_not_need_the_first_pod(pods, capsys):
    def shown_online():
        main(["status", "--json", "--timeout=10", f"--key={key}"])
        return [node["online"] for node in json.loads(capsys.readouterr().out)["nodes"]]

    access = access_from('{"clients": {"app": {"role": "ordinary"}}}')
    with on_network(pods.network):
        mounted = mount(new_secrets(NAMES, 1, access)["items"], pods.root / "mounted")
    shutil.rmtree(pods.root / "secret")
    (mounted / NAMES.keys_secret).rename(pods.root / "secret")
    key = mounted / NAMES.client_secret("app") / "client.key"
    found(pods, 1)
    assert shown_online() == [True]
    found(pods, 3)
    pods.stop(1)
    with Client(key=key, timeout_s=10) as client:
        assert client.get("a").value == b"1"
    wait_until(lambda: shown_online() == [False, True, True], "status shows the stopped pod")


@pytest.mark.soak
def test_the_members_follow_the_replicas_and_old_volumes_join_again(pods):
    found(pods, 3)
    if pods.statuses()[3].role != "leader":
        with pods.client() as client:
            client.transfer(3)
    # The last request before SIGTERM fails.
    del pods.api.objects["statefulsets", "kv"]
    for node_id in (2, 3):
        pods.wait_for_log(node_id, 'statefulsets "kv" not found')
    for count in (1, 3, 2, 3):
        pods.scale(count)
        pods.wait_until_whole()
        put(pods, "b")
        ids = list(range(1, count + 1))
        wait_until(lambda ids=ids: listed(pods, 1) == (ids, ids), "the files list the members")
    assert copies(pods, 2) == copies(pods, 3) == ["set-aside-1"]
    assert not any("is older than" in pods.log(one) for one in (1, 2, 3))
    pods.scale(0)
    pods.scale(1)
    pods.wait_for_log(1, "`kubectl -n default scale statefulset kv --replicas=3`")
    pods.scale(3)
    pods.wait_until_whole()
    pods.lose_volumes(2)
    pods.wait_until_whole()
    assert keys(pods) == [b"a", b"b"]


@pytest.mark.soak
def test_a_pod_waits_for_its_removal_and_one_that_was_off_joins_again(pods):
    found(pods, 3)
    pods.stop(1, 2)
    pods.set_replicas(2)
    pods.processes[3].terminate()
    pods.wait_for_log(3, "runs until it is no member")
    assert list(pods.statuses()) == [3]
    pods.set_replicas(3)
    pods.stop(3)
    pods.scale(2)
    pods.wait_until_whole()
    pods.scale(3)
    pods.wait_until_whole()
    assert copies(pods, 3) == ["set-aside-1"]


@pytest.mark.soak
def test_without_the_api_daemons_start_and_stop_and_no_member_changes(pods):
    found(pods, 3)
    pods.api.answers.clear()
    pods.set_replicas(2)
    pods.stop(1, 2, 3)
    pods.start(1, 2, 3)
    pods.wait_until_whole()
    assert listed(pods, 1)[0] == [1, 2, 3, 4, 5, 6, 7]
    pods.api.answers.set()
    pods.wait_for_log(3, "has replicas: 2")
    pods.scale(2)
    pods.wait_until_whole()


@pytest.mark.soak
def test_the_founding_follows_the_replicas_and_the_record(pods):
    pods.set_replicas(3)
    pods.start(1)
    pods.wait_for_log(1, "before it creates the cluster")
    found(pods, 1)
    first = pods.recorded()
    pods.api.store("configmaps", "kv")
    wait_until(lambda: pods.recorded() == first, "the id is recorded again")
    pods.lose_volumes(1)
    pods.wait_for_log(1, "kubectl -n default exec -i kv-0 -- raftpi kubernetes offline restore -")
    assert pods.statuses()[1].cluster_id == 0
    pods.api.store("configmaps", "kv")
    pods.wait_until_whole()
    assert pods.recorded() != first


@pytest.mark.soak
def test_after_a_restore_the_others_join_with_old_data_or_without(pods):
    found(pods, 3)
    saved = backup(pods)
    put(pods, "b")
    code, output = pods.offline(1, "restore", "-", stdin=saved)
    assert code == 1
    assert "Add --force" in output
    assert "need -i" in pods.offline(1, "restore", "-", stdin=b"")[1]
    pods.api.failure = 403
    code, output = pods.offline(2, "restore", "--force", "-", stdin=saved)
    assert (code, copies(pods, 2)) == (1, [])
    assert "cannot record a new cluster" in output
    pods.api.failure = 0
    pods.wait_until_whole()
    assert pods.offline(2, "restore", "--force", "-", stdin=saved)[0] == 0
    pods.wait_until_whole()
    assert keys(pods) == [b"a"]
    assert copies(pods, 3) == ["set-aside-1"]
    pods.lose_volumes(1, 2, 3)
    wait_until(lambda: len(pods.statuses()) == 3, "the empty daemons run")
    code, output = pods.offline(1, "restore", "-", stdin=gzip.decompress(saved))
    assert code == 0
    assert "systemctl" not in output
    assert "rejoin" not in output
    pods.wait_until_whole()
    assert keys(pods) == [b"a"]


@pytest.mark.soak
def test_a_restore_on_an_empty_volume_keeps_the_stop_that_another_pod_has(pods):
    found(pods, 2)
    saved = backup(pods)
    put(pods, "one-board/pump/wish")
    wait_until(lambda: len({s.applied_index for s in pods.statuses().values()}) == 1, "applied")
    pods.lose_volumes(1)
    wait_until(lambda: len(pods.statuses()) == 2, "the empty daemon runs")
    code, output = pods.offline(1, "restore", "--force", "-", stdin=saved)
    assert (code, "pump stays stopped" in output) == (0, True), output
    pods.wait_until_whole()
    assert keys(pods) == [b"a", b"one-board/pump/wish"]


@pytest.mark.soak
def test_old_volumes_of_a_restored_cluster_serve_nobody_and_join_the_recorded_one(pods):
    found(pods, 1)
    assert pods.offline(1, "restore", "--force", "-", stdin=backup(pods))[0] == 0
    found(pods, 3)
    stale = pods.recorded()
    pods.scale(0)
    shutil.rmtree(pods.paths(1).data)
    pods.api.store("configmaps", "kv")
    pods.scale(1)
    pods.wait_until_whole()
    put(pods, "new")
    live = pods.recorded()
    pods.stop(1)
    pods.set_replicas(3)
    pods.start(2, 3)
    for node_id in (2, 3):
        pods.wait_for_log(node_id, f"""-p '{{"data":{{"cluster-id":"{stale}"}}}}'`""")
    assert pods.statuses() == {}
    pods.start(1)
    pods.wait_until_whole()
    assert (pods.recorded(), keys(pods)) == (live, [b"new"])
    assert copies(pods, 2) == copies(pods, 3) == ["set-aside-1"]


@pytest.mark.soak
def test_repairs_run_while_the_daemon_is_stopped(pods):
    found(pods, 3)
    recover = ("recover", "--new-cluster", "--lost", "kv-1", "kv-2")
    assert pods.offline(1, *recover)[0] == 1
    pods.wait_until_whole()
    pods.stop(2)
    identity = pods.paths(2).data / "identity"
    whole = identity.read_bytes()
    identity.write_bytes(whole[:30] + bytes([whole[30] ^ 1]) + whole[31:])
    pods.start(2)
    pods.wait_for_log(2, "exit code 12", 2)
    assert pods.offline(2, "fsck", pods.paths(2).data)[0] != 0
    assert pods.offline(2, "fsck", "--repair", pods.paths(2).data)[0] == 0
    pods.wait_until_whole()
    assert pods.offline(3, "rejoin", "--force")[0] == 0
    pods.wait_until_whole()
    pods.stop(2)
    _, output = pods.offline(3, "rejoin", "--force", "--timeout=1")
    assert "1 of 3 voters answer without it" in output
    assert copies(pods, 3) == ["set-aside-1"]
    pods.start(2)
    pods.wait_until_whole()
    pods.lose_volumes(2, 3)
    wait_until(lambda: len(pods.statuses()) == 3, "the empty daemons run")
    assert pods.offline(1, *recover)[0] == 0
    pods.wait_until_whole()
    assert keys(pods) == [b"a"]


@pytest.mark.soak
def test_a_daemon_that_hangs_is_replaced_and_the_gateway_knows_its_names(pods):
    pods.environment |= {
        "RAFTPI_WEB_HOSTS": "kv.example.org",
        "RAFTPI_LOG_FORMAT": "json",
        "HANG_US": "3000000",
    }
    gateway = pods.spawn(1, "web")
    found(pods, 1)
    os.kill(pods.statuses()[1].pid, signal.SIGSTOP)
    pods.wait_for_log(1, "ended with signal 9; next start in 0 s")
    pods.wait_until_whole()

    def code_for(host, token=pods.token):
        with suppress(OSError), closing(HTTPConnection(f"{pods.network}.1", 8000, 10)) as http:
            http.request(
                "GET", "/readyz", headers={"Host": host, "Authorization": f"Bearer {token}"}
            )
            return http.getresponse().status

    wait_until(lambda: code_for("kv") == 200, "the gateway is ready")
    for host in ("kv.default.svc:8000", "kv-0.default.svc.cluster.local", "kv.example.org"):
        assert code_for(host) == 200
    assert code_for("other.example.org") == 421
    assert code_for("kv", "wrong") == 401
    gateway.terminate()
    assert gateway.wait(timeout=20) == 0
    pods.stop(1)
    assert {json.loads(line)["node"] for line in pods.log(1).splitlines()} == {"kv-0"}
