"""`status` and `doctor` name a board that has other keys, rights or tokens."""

from dataclasses import replace

import pytest

from raftpi.cli.main import main
from raftpi.client import Client
from raftpi.config.file import load_config
from raftpi.doctor.access import check_access
from raftpi.web.tokens import add_token
from tests.integration.cluster.guarded import GuardedCluster
from tests.support.waiting import wait_until


@pytest.fixture
def cluster(tmp_path):
    cluster = GuardedCluster(tmp_path, (1, 2))
    cluster.write_rights(attic='read = ["a/", "b/"]')
    rights = cluster.home(2) / "rights.toml"
    rights.write_text("# the same\n" + rights.read_text().replace('"a/", "b/"', '"b/", "a/"'))
    cluster.start((1, 2))
    yield cluster
    cluster.stop()


@pytest.mark.slow
def test_a_board_that_differs_is_named(cluster, capsys):
    config = load_config(cluster.home(1) / "raftpi.toml")

    def doctor_says(text):
        wait_until(lambda: text in str(check_access(config, cluster.statuses(5))), text, 30)

    def status(key, *flags):
        main(["--key", str(cluster.key_file(key)), "--timeout", "20", "status", *flags])
        return "".join(capsys.readouterr())

    doctor_says("all boards have the same")
    assert "differ" not in status("bob")
    with Client(key=cluster.key_file("attic"), timeout_s=20) as attic:
        assert [one.access for one in attic.status()] == [{}, {}]
    first, second = cluster.statuses(20)
    [older] = check_access(config, [first, replace(second, access={})])
    assert older.text == "cannot compare the keys, rights and tokens of pi2"

    rights = cluster.home(1) / "rights.toml"
    rights.write_text("")
    doctor_says("the rights that pi1 uses differ from its file")
    rights.chmod(0o666)
    cluster.write_trust(1, replace(cluster.trust(), clients=cluster.trust().clients[:1]))
    cluster.reload(1)
    doctor_says("the rights.toml of pi1 is missing, invalid or unreadable")

    # The repair and the tokens need no reload.
    rights.chmod(0o644)
    for home in map(cluster.home, cluster.nodes):
        add_token(home / "tokens.toml", "guest", "admin")
        with (home / "raftpi.toml").open("a") as file:
            file.write(f'[web]\ntokens = "{home}/tokens.toml"\n')
    for kind in ("keys", "rights", "tokens"):
        text = f"the {kind} on pi1 differ from those on pi2"
        doctor_says(text)
        said = status("anna", "--json")
        assert text in said
        assert cluster.statuses(20)[0].access[kind] not in said
    assert "no connection to pi1: it does not accept this key" in status("bob")
