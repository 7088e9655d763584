"""An installation of the last release is upgraded and rolled back under a writer.

The second test continues the first, with the upgraded installation, which loses its DNS.
"""

import re
import subprocess
from datetime import UTC, datetime
from functools import partial

import pytest

import raftpi
from raftpi.coordination import FEATURE_LEVEL
from tests.deployment.boards.clock import now_us
from tests.deployment.kubernetes import image
from tests.deployment.kubernetes.bench import images
from tests.deployment.kubernetes.bench.cluster import ROUTER_ADDRESS
from tests.deployment.kubernetes.bench.sandbox import ADDRESS, PROJECT
from tests.deployment.kubernetes.release import CHART, NAME, RELEASE, Release
from tests.deployment.kubernetes.test_chart import CHANGE_S, REQUEST
from tests.deployment.kubernetes.writer_pod import PYTHON, WriterPod
from tests.integration.compatibility.versions import RELEASES, VERSIONS

pytestmark = pytest.mark.soak
COMMIT = RELEASES[-1]
ROLES = ["follower", "leader", "offline"]
RELEASED_IMAGE = f"{images.REPOSITORY}:released"


@pytest.fixture(scope="module")
def release(sandbox, kubernetes):
    source = sandbox.directory / "released"
    source.mkdir()
    archive = subprocess.check_output(["git", "archive", COMMIT], cwd=PROJECT)
    subprocess.run(["tar", "-x", "-C", source], input=archive, check=True)
    run = partial(sandbox.run, timeout_s=images.BUILD_LIMIT_S)
    image.build(run, images.DOWNLOADS, RELEASED_IMAGE, source=source)
    kubernetes.load(sandbox, RELEASED_IMAGE)
    # Released code needs the router's answer.
    kubernetes.set_name_server(ROUTER_ADDRESS, silent=False)
    release, since = Release(kubernetes), datetime.now(UTC)
    release.install(source / CHART.relative_to(PROJECT), "released")
    yield release
    print(release.report(since))


def without_comments(secrets):
    """Each release writes its own comment at the top of a file."""
    return {
        (secret, name): [line for line in text.splitlines() if not line.startswith("# ")]
        for secret, files in secrets.items()
        for name, text in files.items()
    }


def test_the_released_chart_is_upgraded_and_rolled_back_under_a_released_writer(release, table):
    writer = WriterPod(release, RELEASED_IMAGE)
    writer.start()
    replicas = [node["replica_id"] for node in release.wait_until_whole(3)]
    secrets, start_us = release.secrets(), now_us()
    upgrade = partial(release.upgrade, f"image.tag={images.FIRST_TAG}")
    roll_back = partial(release.run, "helm", "rollback", RELEASE)
    new, released = raftpi.__version__, VERSIONS[COMMIT]

    for change, version in ((upgrade, new), (roll_back, released), (upgrade, new)):
        old = release.uids()
        change()
        nodes = release.wait_until_whole(3, without=old)
        assert [node["replica_id"] for node in nodes] == replicas
        assert {(node["version"], node["level"]) for node in nodes} == {(version, FEATURE_LEVEL)}

    pause_s, count = writer.longest_pause_s(start_us), writer.assert_nothing_lost()
    table.append(f"upgrade from {COMMIT} and back: longest pause {pause_s:.2f} s, {count} writes")
    assert without_comments(release.secrets()) == without_comments(secrets)
    assert pause_s <= CHANGE_S


def test_gateways_write_when_the_name_server_is_lost_with_the_leader(release):
    leader, token = release.leader()["name"], release.secrets()[f"{NAME}-tokens"]["admin"]
    others = release.pods().keys() - {leader}
    release.kubernetes.set_name_server(ADDRESS, silent=True)
    release.kubectl("cordon", "node")
    release.kubectl("delete", "pod", leader)

    for pod in others:
        inside, url = ("exec", pod, "--"), "http://127.0.0.1:8000/v1/kv/greeting"
        release.kubectl(*inside, PYTHON, "-c", REQUEST, "PUT", url, token, pod)
        assert release.kubectl(*inside, PYTHON, "-c", REQUEST, "GET", url, token, "") == pod
        status = release.kubernetes.sandbox.attempt("kubectl", *inside, "raftpi", "status")
        assert sorted(re.findall("leader|follower|offline", status.stdout)[:3]) == ROLES
        assert "recover" not in status.stderr
