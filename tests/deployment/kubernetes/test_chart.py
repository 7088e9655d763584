"""The chart on a real Kubernetes, while a program in a pod writes all the time.

The tests share one installation and run in this order. Each can also run alone.
"""

import json
from base64 import b64decode
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime

import pytest

from tests.deployment.boards.clock import now_us
from tests.deployment.kubernetes.bench import images
from tests.deployment.kubernetes.bench.sandbox import PROJECT
from tests.deployment.kubernetes.prometheus import prometheus
from tests.deployment.kubernetes.release import API, CHART, NAME, RELEASE, Release, is_ready
from tests.deployment.kubernetes.return_limit import MEASURE_START, return_limit_s
from tests.deployment.kubernetes.writer_pod import PYTHON, WriterPod
from tests.support.soak import soak_size
from tests.support.waiting import WaitTimeout

# The longest pause of writes: when the leader fails, and during a change.
FAILOVER_S, CHANGE_S = 0.5, 1.0
THREE = [f"{NAME}-{ordinal}" for ordinal in range(3)]
BACKUP = f"{NAME}-backup-0"
RESTORE = (
    f"kubectl exec {BACKUP} -- raftpi kubernetes newest-backup"
    f" | kubectl exec -i {NAME}-0 -- raftpi kubernetes offline restore -"
)
# For further installations, in which only the Job runs.
ONLY_KEYS = (
    f"--set=image.repository={images.REPOSITORY},image.tag={images.FIRST_TAG}",
    "--set=replicas=0,backup.enabled=false",
)
REQUEST = """
import sys, urllib.request
method, url, token, body = sys.argv[1:]
headers = {"Authorization": f"Bearer {token}"}
request = urllib.request.Request(url, body.encode() or None, headers, method=method)
print(urllib.request.urlopen(request).read().decode(), end="")
"""


class Trial:
    """The installation, its writer, and the table of what was measured."""

    def __init__(self, release: Release, table: list[str]) -> None:
        self.release, self.table = release, table
        self.writer = WriterPod(release)
        self.is_stuck = False
        with self.reported():
            start_us = now_us()
            release.install()
            self.pods_after_install = release.pods()
            self.note("helm install --wait", start_us, "")
            self.secrets = release.secrets()
            self.writer.start()

    @contextmanager
    def reported(self) -> Iterator[None]:
        """Print pods, events and logs if the block fails."""
        since = datetime.now(UTC)
        try:
            yield
        except (Exception, pytest.fail.Exception) as problem:
            self.is_stuck = isinstance(problem, WaitTimeout)
            print(self.release.report(since))
            raise

    @contextmanager
    def step(
        self, name: str, bound_s: float | None = None, *, replicas: int = 3
    ) -> Iterator[Release]:
        """Begin with this many nodes, and check how long writes pause during the block.

        Without a bound, the block stops a majority. The pause then counts from the start of the
        last pod, and has the limit of return_limit.py.
        """
        with self.reported():
            self.have(replicas)
            cluster = self.release.leader()["cluster_id"]
            self.writer.wait_for_progress()
            start_us = now_us()
            yield self.release
            self.writer.wait_for_progress()
            from_us = self.release.running_since_us() if bound_s is None else start_us
            pause_s = self.writer.longest_pause_s(from_us)
            if bound_s is None:
                start_s = float(self.writer.run(PYTHON, "-c", MEASURE_START))
                bound_s = return_limit_s(start_s)
                name += f" (a start: {start_s:.2f} s)"
            self.note(name, start_us, f"longest pause {pause_s:5.2f} s (at most {bound_s:.1f} s)")
            assert from_us >= start_us
            assert self.release.leader()["cluster_id"] == cluster
            assert self.release.secrets() == self.secrets
            assert pause_s <= bound_s

    def have(self, replicas: int) -> None:
        if len(self.release.pods()) != replicas:
            self.release.upgrade(f"replicas={replicas}")
        self.release.wait_until_whole(replicas)

    def note(self, name: str, start_us: int, result: str) -> None:
        self.table.append(f"{name:<44}took {(now_us() - start_us) / 1e6:3.0f} s  {result}")


@pytest.fixture(scope="module")
def shared_trial(kubernetes, table):
    return Trial(Release(kubernetes), table)


@pytest.fixture
def trial(shared_trial):
    if shared_trial.is_stuck:
        pytest.fail("the cluster did not recover from an earlier step", pytrace=False)
    return shared_trial


def uid(release, pod):
    return release.pods()[pod]["metadata"]["uid"]


def scale_with_kubectl(release, replicas):
    release.kubectl("scale", f"statefulset/{NAME}", f"--replicas={replicas}")


def delete(release, pods, *, with_volumes=False):
    """Delete pods, and return their uids."""
    uids = {uid(release, pod) for pod in pods}
    claims = [f"persistentvolumeclaim/data-{pod}" for pod in pods if with_volumes]
    release.kubectl("delete", "--wait=false", *claims, *(f"pod/{pod}" for pod in pods))
    return uids


def test_the_installation_is_ready_when_helm_says_so_and_passes_helm_test(trial):
    with trial.reported():
        assert [name for name, pod in trial.pods_after_install.items() if is_ready(pod)] == THREE
        assert "Succeeded" in trial.release.run("helm", "test", RELEASE)


def test_a_program_needs_no_answer_for_the_search_domain_of_the_machine(trial):
    name = f"{NAME}-0.default.svc.cluster.local"
    timed_out = "124\n"
    assert trial.writer.run("sh", "-c", f"timeout 1 getent ahosts {name}; echo $?") == timed_out
    trial.writer.run("raftpi", "put", "greeting", "hello", "--timeout=3")


def test_the_gateway_answers_a_pod_by_the_name_of_the_service(trial):
    tokens = trial.secrets[f"{NAME}-tokens"]

    def request(method, host, token, body=""):
        url = f"http://{host}:8000/v1/kv/greeting"
        return trial.writer.run(PYTHON, "-c", REQUEST, method, url, tokens[token], body)

    with trial.reported():
        request("PUT", NAME, "admin", "hello")
        for host in (f"{NAME}.default", f"{NAME}.default.svc.cluster.local."):
            assert request("GET", host, "read") == "hello"


@pytest.mark.soak
def test_prometheus_scrapes_the_pods_and_an_alert_fires_while_one_is_gone(trial):
    alert, token = "RaftpiQuorumAtRisk", trial.secrets[f"{NAME}-tokens"]["read"]
    with (
        prometheus(trial.release.kubernetes.sandbox, token, alert) as server,
        trial.step("a pod is gone until the alert fires", CHANGE_S) as release,
    ):
        release.wait(lambda: server.query("raftpi_up == 1", "instance") == THREE, "all are scraped")
        assert server.firing() == []
        # The pod that replaces it finds no machine.
        release.kubectl("cordon", "node")
        try:
            gone = delete(release, THREE[-1:])
            release.wait(lambda: alert in server.firing(), f"{alert} fires")
        finally:
            release.kubectl("uncordon", "node")
        release.wait_until_whole(3, without=gone)
        release.wait(lambda: alert not in server.firing(), f"{alert} ends")


def test_the_pod_of_the_leader_is_deleted(trial):
    with trial.step("the leader's pod deleted", FAILOVER_S) as release:
        release.wait_until_whole(3, without=delete(release, [release.leader()["name"]]))


def test_the_daemon_of_the_leader_is_killed(trial):
    with trial.step("the leader's process killed", FAILOVER_S) as release:
        old = release.leader()
        release.kubectl("exec", old["name"], "--", "sh", "-c", f"kill -KILL {old['pid']}")
        # The status is not asked for meanwhile: that would take a processor from the election.
        trial.writer.wait_for_progress()
        new = release.wait_until_whole(3)[old["id"] - 1]
        assert new["pid"] != old["pid"]
        assert new["term"] > old["term"]


@pytest.mark.parametrize("count", [1, pytest.param(soak_size(3, full=10), marks=pytest.mark.soak)])
def test_the_service_of_a_pod_reaches_it_as_soon_as_it_is_ready(trial, count):
    """A rolling update may make it the leader at that moment."""
    release, pod = trial.release, THREE[-1]
    address = release.kubectl("get", f"service/{pod}", "-o=jsonpath={.spec.clusterIP}")
    script = f"""
        kubectl wait --for=condition=Ready --timeout=100s pod/{pod} >&2 || exit
        timeout 0.9 bash -c ': </dev/tcp/{address}/7201'; echo $?
    """  # TCP would repeat a lost SYN after a second.
    exit_codes = []
    with trial.reported():
        for _ in range(count):
            trial.have(3)
            old = release.uids()
            delete(release, [pod])
            release.wait(lambda old=old: release.uids() - old, "the pod is made again")
            exit_codes.append(int(release.run("bash", "-c", script)))
        assert exit_codes == [0] * count


@pytest.mark.soak
def test_a_rolling_update_replaces_all_pods(trial):
    with trial.step("rolling update", CHANGE_S) as release:
        old = release.uids()
        release.upgrade(f"image.tag={images.SECOND_TAG}")
        release.wait_until_whole(3, without=old)
        specs = [pod["spec"] for pod in release.pods().values()]
        assert {one["image"] for spec in specs for one in spec["containers"]} == {images.NAMES[1]}


@pytest.mark.soak
@pytest.mark.parametrize(
    ("before", "after", "tool"),
    [(3, 5, "helm"), (5, 3, "kubectl"), (5, 1, "helm"), (1, 3, "helm")],
)
def test_members_follow_the_replicas_and_no_other_pod_restarts(trial, before, after, tool):
    with trial.step(f"{before} -> {after} with {tool}", CHANGE_S, replicas=before) as release:
        old = release.uids()
        if after < before:
            # The harder case: the leader must go. And the writer's Secret did not name this node.
            release.kubectl("exec", THREE[0], "--", "raftpi", "transfer", f"{NAME}-{before - 1}")
            trial.writer.wait_for_progress()
        if tool == "helm":
            release.upgrade(f"replicas={after}")
        else:
            scale_with_kubectl(release, after)
        release.wait_until_whole(after)
        assert len(old & release.uids()) == min(before, after)


@pytest.mark.soak
def test_a_volume_is_deleted_with_its_pod(trial):
    with trial.step("the leader's volume deleted with its pod", CHANGE_S) as release:
        old = release.leader()
        gone = delete(release, [old["name"]], with_volumes=True)
        new = release.wait_until_whole(3, without=gone)[old["id"] - 1]
        assert new["replica_id"] != old["replica_id"]


@pytest.mark.soak
def test_the_steps_of_the_manual_replace_a_pod_on_a_dead_board(trial):
    manual = (PROJECT / "docs" / "CONTAINERS.md").read_text(encoding="utf-8")
    steps = manual.partition("## Replace a dead board")[2].split("```")[1].removeprefix("sh")
    pod = THREE[1]
    with trial.step("a dead board replaced", CHANGE_S) as release:
        old = release.statuses()[1]
        # A dead board is a Node without a kubelet. The next pod is put there by hand.
        release.kubectl("cordon", "node")
        try:
            gone = delete(release, [pod])
            release.wait(lambda: len(release.uids() - gone) == 3, "the next pod exists")
            binding = {"kind": "Binding", "metadata": {"name": pod}, "target": {"name": "dead"}}
            board = {"kind": "Node", "metadata": {"name": "dead"}}
            release.kubernetes.create(*({"apiVersion": "v1", **one} for one in (board, binding)))
        finally:
            release.kubectl("uncordon", "node")
        gone = delete(release, [pod])
        assert "Terminating" in release.kubectl("get", "pod", pod)
        release.run("sh", "-ec", steps.replace("BOARD", "dead"))
        assert release.wait_until_whole(3, without=gone)[1]["replica_id"] != old["replica_id"]


@pytest.mark.soak
def test_new_keys_of_all_nodes_reach_the_pods_and_the_running_writer(trial):
    release = trial.release
    with trial.reported():
        trial.have(3)
        start_us, old = now_us(), release.uids()
        release.kubectl("delete", "secret", f"{NAME}-keys")
        release.upgrade("replicas=3")
        trial.secrets = release.secrets()
        release.wait(
            lambda: all("its key has changed" in release.kubectl("logs", pod) for pod in THREE),
            "all daemons have their new keys",
        )
        release.wait_until_whole(3)
        pause_s = trial.writer.longest_pause_s(start_us)
        trial.note("new keys for all nodes", start_us, f"longest pause {pause_s:5.2f} s")
        assert release.uids() == old
        assert "Succeeded" in release.run("helm", "test", RELEASE)


@pytest.mark.soak
@pytest.mark.parametrize("count", [2, 3])
def test_a_majority_of_the_pods_is_deleted(trial, count):
    with trial.step(f"{count} of 3 pods deleted") as release:
        leader = release.leader()["name"]
        pods = sorted(THREE, key=lambda pod: pod != leader)[:count]
        release.wait_until_whole(3, without=delete(release, pods))


@pytest.mark.soak
def test_scaling_to_zero_and_back_keeps_the_members(trial):
    with trial.step("scaled to 0 and back") as release:
        replicas = [node["replica_id"] for node in release.statuses()]
        scale_with_kubectl(release, 0)
        release.wait(lambda: not release.pods(), "all pods are gone")
        scale_with_kubectl(release, 3)
        assert [node["replica_id"] for node in release.wait_until_whole(3)] == replicas


@pytest.mark.parametrize("after", ["CI", pytest.param("soak", marks=pytest.mark.soak)])
def test_no_confirmed_write_was_lost(trial, after):
    with trial.reported():
        start_us = now_us()
        count = trial.writer.assert_nothing_lost()
        trial.note("all confirmed writes read back", start_us, f"{count} writes")


@pytest.mark.soak
def test_when_all_volumes_are_lost_no_cluster_is_founded_and_the_backup_restores_it(trial):
    release, writer = trial.release, trial.writer
    with trial.reported():
        trial.have(3)
        recorded = release.recorded_cluster()
        start_us = now_us()
        make_up_the_nightly_backup(release)

        gone = delete(release, THREE, with_volumes=True)
        release.wait(lambda: not gone & release.uids(), "the pods are gone")
        gone_us = now_us()
        release.wait(lambda: all(names_the_way(release, pod) for pod in THREE), "the logs tell")
        release.wait(lambda: have_had_time_to_found(release), "all daemons have run for a while")
        assert not any(is_ready(pod) for pod in release.pods().values())
        assert writer.record().acknowledged_after(gone_us) == []
        assert release.recorded_cluster() == recorded
        release.assert_no_restart()

        restore_us = now_us()
        release.run("bash", "-o", "pipefail", "-c", RESTORE)
        release.wait_until_whole(3)
        release.wait(lambda: release.recorded_cluster() != recorded, "the new cluster is recorded")
        writer.wait_for_progress()
        count = writer.assert_nothing_lost(but_us=range(start_us, restore_us))
        trial.note("all volumes lost, and restored", start_us, f"{count} writes")


@pytest.mark.soak
def test_helm_rollback_brings_no_removed_key_or_token_back(kubernetes):
    def helm(*words):
        done = kubernetes.sandbox.attempt("helm", *words)
        assert done.returncode == 0, done.stderr
        return done.stderr

    def entries(secret):
        return kubernetes.get(f"{API}/secrets/back-raftpi-{secret}")["data"]

    warning = "warning: new tokens in the Secret back-raftpi-tokens: read."
    assert "warning: new" not in helm("install", "back", CHART, *ONLY_KEYS)
    old_key = entries("client-app")["client.key"]
    helm("upgrade", "back", CHART, *ONLY_KEYS, "--set=tokens.read=null,clients.app=null")
    assert list(entries("client-app")) == ["trusted.toml"]
    assert warning in helm("rollback", "back")
    assert entries("client-app")["client.key"] != old_key
    jobs = "app.kubernetes.io/instance=back,app.kubernetes.io/component=keys"
    assert warning in kubernetes.sandbox.run("kubectl", "logs", "--tail=-1", "-l", jobs)

    # A rollback removes the client too, with a Role that was made before the client existed.
    helm("upgrade", "back", CHART, *ONLY_KEYS, "--set=clients.guest.role=ordinary")
    old_key = entries("client-guest")["client.key"]
    helm("rollback", "back")
    helm("rollback", "back")
    assert entries("client-guest")["client.key"] != old_key


@pytest.mark.soak
def test_each_kubectl_apply_changes_the_access_also_back_to_earlier_values(kubernetes):
    run = kubernetes.sandbox.run

    def rights_after(*values):
        text = run("helm", "template", "plain", CHART, *ONLY_KEYS, *values)
        names = run("kubectl", "apply", "-f", "-", "--output=name", input_text=text).split()
        assert names[-1].startswith("job.")  # after all that it needs
        run("kubectl", "wait", "--for=condition=Complete", "--timeout=100s", names[-1])
        secret = kubernetes.get(f"{API}/secrets/plain-raftpi-keys")
        return b64decode(secret["data"]["rights.toml"] or "").decode()

    prefix = "$(KEYS_REPLICAS)/$$/"
    guest = "--set-json=clients.guest=" + json.dumps({"role": "limited", "read": [prefix]})
    assert rights_after() == ""
    assert prefix in rights_after(guest, "--set=config.cluster.timing=wifi")
    assert rights_after() == ""


def make_up_the_nightly_backup(release):
    """Let the pod find at its start that the backup of last night is missing."""

    def files():
        words = ("kubectl", "exec", BACKUP, "--", "sh", "-c", "ls /var/lib/raftpi-backup/*.gz")
        return release.kubernetes.sandbox.attempt(*words).stdout.split()

    release.wait(files, "there is a first backup")
    release.kubectl("exec", BACKUP, "--", "rm", *files())
    release.kubectl("delete", "pod", BACKUP)
    release.wait(files, "there is a new backup")


def names_the_way(release, pod):
    log = release.kubernetes.sandbox.attempt("kubectl", "logs", pod).stdout
    return "raftpi kubernetes offline restore" in log


def have_had_time_to_found(release):
    """Return whether each daemon has run for ten election timeouts. None may be in a cluster."""
    nodes = [node for node in release.statuses() if node["online"]]
    assert [node["name"] for node in nodes if node["leader"] or node["last_index"]] == []
    return len(nodes) == 3 and all(one["uptime_us"] > 10 * one["election_max_us"] for one in nodes)
