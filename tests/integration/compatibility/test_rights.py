"""Keys with rights, and the nodes and clients of a release."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.errors import Unavailable
from tests.integration.cluster.guarded import GuardedCluster
from tests.integration.compatibility.versions import (
    FIRST_RELEASE,
    RELEASES,
    RELEASES_OF_0_1,
    Version,
)
from tests.support.soak import soak_except

pytestmark = pytest.mark.slow

PROGRAM = """
import sys
from raftpi.client import Client
from raftpi.errors import Refused

with Client(key=sys.argv[1], timeout_s=30) as client:
    client.put("in/k", "1")
    assert [entry.value for entry in client.list("in/")] == [b"1"]
    if sys.argv[2] == "2":
        with client.watch("in/") as watch, client.lock("in/lock"):
            client.put("in/k", "2", ttl_s=60)
            assert watch.wait(30).changes[0].value == b"2"
    try:
        client.put("out/k", "1")
    except Refused as error:
        print(error)
"""


@pytest.fixture
def guarded(tmp_path: Path) -> Iterator[GuardedCluster]:
    cluster = GuardedCluster(tmp_path)
    cluster.write_rights(attic='write = ["in/"]')
    yield cluster
    cluster.stop()


@pytest.mark.parametrize("commit", soak_except([FIRST_RELEASE, RELEASES[-1]], RELEASES))
def test_a_client_of_the_release_works_with_rights(
    guarded: GuardedCluster, release: Version, commit: str
) -> None:
    guarded.start()
    level = "1" if commit == FIRST_RELEASE else "2"
    said = release.run("-c", PROGRAM, str(guarded.key_file("attic")), level)
    assert said.startswith("the key attic has no right to write 'out/k' (refused by pi")


@pytest.mark.parametrize("commit", soak_except(RELEASES_OF_0_1[-1:], RELEASES_OF_0_1))
def test_a_node_of_the_release_refuses_a_key_with_rights(
    guarded: GuardedCluster, release: Version, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = Path(release.run("-c", "import raftpi; print(raftpi.__path__[0])").strip()).parent
    with monkeypatch.context() as patch:
        patch.chdir(folder)
        patch.setenv("PYTHONPATH", str(folder))
        guarded.start()
    with Client(key=guarded.key_file("bob"), timeout_s=30) as bob:
        bob.put("in/k", "1")
        assert {status.version for status in bob.status()} == {"0.1.0"}
    with (
        Client(key=guarded.key_file("attic"), timeout_s=2) as attic,
        pytest.raises(Unavailable, match="does not accept this key"),
    ):
        attic.get("in/k")
