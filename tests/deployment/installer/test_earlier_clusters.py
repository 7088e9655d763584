"""Programs can stay with a cluster when `make boards` makes another one the default."""

import re

import pytest

from installer import credentials
from raftpi.client.find_cluster import find_cluster
from raftpi.transport.keys import make_key_pair

KEYS = {name: make_key_pair().public for name in ("home", "renewed", "practice", "third")}


def use(key, host, capsys):
    """End a run for a cluster with one node. Return the RAFTPI_KEY that it advises, or ""."""
    client = credentials.new_client()["public"]
    trusted = f"""
        [[node]]
        id = 1
        name = "{host}"
        client = "tcp://{host}:7201"
        status = "tcp://{host}:7301"
        public = "{KEYS[key]}"
        [[client]]
        name = "laptop"
        role = "admin"
        public = "{client}"
    """
    assert credentials.use_cluster(trusted.encode())
    return "".join(re.findall("export RAFTPI_KEY=(.*)", capsys.readouterr().out))


def test_the_advised_key_stays_with_the_first_cluster(home, capsys):
    assert use("home", "pi1", capsys) == ""
    (home / ".config/raftpi/known-addresses").write_text("pi1 10.0.0.1\n")
    first = use("practice", "zero1", capsys)
    assert first == "~/.config/raftpi/cluster-1/client.key"
    assert find_cluster(first).endpoints == ("tcp://pi1:7201",)
    kept = home / ".config/raftpi/cluster-1"
    assert (kept / "known-addresses").read_text() == "pi1 10.0.0.1\n"
    assert {path.stat().st_mode & 0o777 for path in kept.iterdir()} == {0o600}

    second = use("home", "attic", capsys)
    assert find_cluster(second).endpoints == ("tcp://zero1:7201",)
    assert find_cluster(first).endpoints == ("tcp://attic:7201",)
    assert use("third", "pi9", capsys) == first


@pytest.mark.parametrize(("key", "host"), [("home", "pi1"), ("renewed", "pi1"), ("home", "attic")])
def test_new_keys_or_addresses_are_no_other_cluster(home, capsys, key, host):
    use("home", "pi1", capsys)
    assert use(key, host, capsys) == ""
    assert not (home / ".config/raftpi/cluster-1").exists()
