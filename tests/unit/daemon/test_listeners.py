"""The sockets of the daemon and their keys."""

import socket
from contextlib import nullcontext
from pathlib import Path

import pytest
import zmq

from raftpi.config.file import Config, check_text
from raftpi.config.removed_file import removal_digest
from raftpi.daemon import listeners
from raftpi.daemon.listeners import (
    Keyring,
    bind_all,
    local_endpoints,
    open_keyring,
)
from raftpi.daemon.node_setup import connection_timeout_us
from raftpi.errors import KeyProblem
from raftpi.local_cluster.processes import find_base_port, node_ports
from raftpi.raft.configuration import PROFILES, Timing
from raftpi.transport.address_hints import HINTS_NAME
from raftpi.transport.keys import (
    KeyPair,
    Trust,
    TrustedNode,
    format_trust,
    make_key_pair,
    write_key,
)

MEMBERS = "".join(
    f'[[member]]\nid = {i}\nname = "pi{i}"\npeer = "tcp://10.0.0.{i}:7101"\n'
    f'client = "tcp://10.0.0.{i}:7201"\nstatus = "tcp://10.0.0.{i}:7301"\n'
    for i in (1, 2)
)


def config_in(directory: Path) -> Config:
    return check_text(
        f'[node]\nid = 1\ndata = "{directory}"\n'
        f'[security]\nkeys = "{directory}"\ntrusted = "{directory}/t.toml"\n' + MEMBERS,
        "t",
    )


def trust_in(directory: Path, publics: dict[int, str]) -> None:
    nodes = tuple(
        TrustedNode(
            id=i,
            name=f"pi{i}",
            client=f"tcp://10.0.0.{i}:7201",
            status=f"tcp://10.0.0.{i}:7301",
            public=public,
        )
        for i, public in publics.items()
    )
    (directory / "t.toml").write_text(format_trust(Trust(nodes=nodes, clients=())))


@pytest.fixture
def own(tmp_path: Path) -> KeyPair:
    pair = make_key_pair()
    write_key(tmp_path / "node.key", pair)
    return pair


def test_a_configuration_without_keys_has_no_keyring() -> None:
    loopback = MEMBERS.replace("10.0.0.", "127.0.0.")
    assert open_keyring(check_text("[node]\nid = 1\n" + loopback, "t")) is None


def test_a_member_without_a_key_is_warned_of(tmp_path: Path, own: KeyPair) -> None:
    trust_in(tmp_path, {1: own.public})
    [warning] = Keyring(config_in(tmp_path), tmp_path).warnings()
    assert "pi2 (member 2)" in warning


def test_the_key_of_the_node_must_be_trusted_under_its_id(tmp_path: Path, own: KeyPair) -> None:
    trust_in(tmp_path, {1: make_key_pair().public, 2: own.public})
    with pytest.raises(KeyProblem, match=r"is the key of node:2 there.*node 1"):
        Keyring(config_in(tmp_path), tmp_path)
    trust_in(tmp_path, {1: make_key_pair().public})
    with pytest.raises(KeyProblem, match="not listed") as caught:
        Keyring(config_in(tmp_path), tmp_path)
    assert own.secret not in str(caught.value)


def test_a_reload_uses_new_keys_and_keeps_the_old_ones_if_it_fails(
    tmp_path: Path, own: KeyPair
) -> None:
    trust_in(tmp_path, {1: own.public})
    keyring = Keyring(config_in(tmp_path), tmp_path)
    other = make_key_pair().public
    trust_in(tmp_path, {1: own.public, 2: other})
    keyring.reload()
    assert keyring.credentials.trust.node_keys(2) == (other,)
    assert keyring.warnings() == []
    trust_in(tmp_path, {2: other})
    with pytest.raises(KeyProblem):
        keyring.reload()
    assert keyring.credentials.trust.node_keys(1) == (own.public,)


def test_the_unix_sockets_are_in_the_runtime_directory(tmp_path: Path) -> None:
    assert local_endpoints(tmp_path) == (
        f"ipc://{tmp_path}/client.sock",
        f"ipc://{tmp_path}/status.sock",
    )


def test_without_a_runtime_directory_there_are_no_unix_sockets(tmp_path: Path) -> None:
    assert local_endpoints(tmp_path / "missing") is None


def test_a_too_long_runtime_path_means_no_unix_sockets(tmp_path: Path) -> None:
    deep = tmp_path / ("d" * 100)
    deep.mkdir()
    assert local_endpoints(deep) is None


@pytest.mark.parametrize("hosts", ["127.0.1.1 pi1.lan pi1", ""])
def test_a_node_with_a_name_can_be_reached_at_every_address(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, hosts: str
) -> None:
    """Debian's /etc/hosts contains such a line. Without it, nobody need know the name yet."""
    monkeypatch.setattr(listeners, "read_hosts", lambda: hosts)
    base_port = find_base_port(1)
    endpoints = "".join(
        f'{kind} = "tcp://pi1:{port}"\n'
        for kind, port in zip(("peer", "client", "status"), node_ports(base_port, 1), strict=True)
    )
    config = check_text(
        f'[node]\nid = 1\nruntime = "{tmp_path}/none"\n[security]\ninsecure_network = true\n'
        f'[[member]]\nid = 1\nname = "pi1"\n{endpoints}',
        "t",
    )
    context = zmq.Context()
    opened = bind_all(context, config, None)
    for port in node_ports(base_port, 1):
        for address in ("127.0.0.1", "127.0.1.1", "127.0.0.2"):
            socket.create_connection((address, port)).close()
    opened.close()
    context.destroy(linger=0)


@pytest.mark.parametrize("timing", PROFILES.values(), ids=PROFILES)
def test_a_connection_survives_every_pause_that_starts_no_election(timing: Timing) -> None:
    """TCP repeats a message every 200 ms, and libzmq expects a sign of life in 3/4 of this time."""
    timeout_us = connection_timeout_us(timing)
    assert timeout_us * 3 // 4 >= timing.election_min_us + timing.heartbeat_us + 200_000


class KeyFiles:
    """A keyring, and one client whose key is put into its files."""

    def __init__(self, directory: Path, own: KeyPair) -> None:
        self.directory, self.own, self.public = directory, own, make_key_pair().public

    def write(self, trusted: str, rights: str) -> None:
        """Each file is "with" or "without" the key, or "broken" with it, or a "slip" without it.

        rights.toml may also be "deleted".
        """
        table = f'\n[[client]]\nname = "attic"\npublic = "{self.public}"\n'
        invalid = {"broken": table + "[", "slip": "[[client]]\n"}
        trust_in(self.directory, {1: self.own.public})
        with (self.directory / "t.toml").open("a") as file:
            file.write((invalid | {"with": table + 'role = "admin"'}).get(trusted, ""))
        path = self.directory / "rights.toml"
        path.write_text((invalid | {"with": table + 'read = ["a"]'}).get(rights, ""))
        if rights == "deleted":
            path.unlink()

    def access(self, keyring: Keyring) -> str:
        rights = keyring.credentials.rights.get(self.public)
        return keyring.credentials.trust.user_of(self.public) + (rights.summary() if rights else "")


@pytest.mark.parametrize(
    ("before", "after", "access"),
    [
        (("with", "without"), ("with", "with"), "read 'a'"),
        (("with", "without"), ("broken", "with"), "read 'a'"),
        (("with", "without"), ("without", "broken"), "no rights"),
        (("with", "with"), ("with", "broken"), "read 'a'"),
        (("with", "with"), ("broken", "without"), "no rights"),
        (("without", "without"), ("with", "broken"), ""),
        (("without", "with"), ("without", "deleted"), "no rights"),
        (("without", "with"), ("with", "without"), "admin:attic"),
    ],
)
def test_no_reload_gives_a_key_more_than_its_rights(
    tmp_path: Path, own: KeyPair, before: tuple[str, str], after: tuple[str, str], access: str
) -> None:
    files = KeyFiles(tmp_path, own)
    files.write(*before)
    keyring = Keyring(config_in(tmp_path), tmp_path)
    files.write(*after)
    with pytest.raises(KeyProblem, match="not valid TOML") if "broken" in after else nullcontext():
        keyring.reload()
    assert files.access(keyring) == access


@pytest.mark.parametrize(
    ("valid", "slip", "typo", "access"),
    [
        (("with", "without"), ("slip", "without"), ("broken", "without"), "admin:attic"),
        (("without", "with"), ("without", "slip"), ("without", "broken"), "read 'a'"),
        (("with", "with"), ("with", "slip"), ("with", "broken"), "read 'a'"),
    ],
)
def test_an_invalid_file_keeps_only_the_keys_in_its_text(tmp_path, own, valid, slip, typo, access):
    files = KeyFiles(tmp_path, own)
    files.write(*valid)
    keyring = Keyring(config_in(tmp_path), tmp_path)
    for content, expected in (typo, access), (slip, "no rights"), (typo, access):
        files.write(*content)
        with pytest.raises(KeyProblem):
            keyring.reload()
        assert files.access(keyring) == expected
        assert keyring.credentials.trust.node_keys(1) == (own.public,)


@pytest.mark.parametrize(
    ("content", "access"),
    [(("with", "without"), "admin:attic"), (("with", "with"), "read 'a'")],
)
def test_a_removed_key_has_no_access_until_it_is_given_back(tmp_path, own, content, access):
    files = KeyFiles(tmp_path, own)
    files.write(*content)
    keyring = Keyring(config_in(tmp_path), tmp_path)
    keyring.refuse(frozenset(map(removal_digest, [files.public, own.public])))
    assert files.access(keyring) == "no rights"
    assert keyring.credentials.trust.node_keys(1) == (own.public,)
    keyring.reload()
    assert files.access(keyring) == "no rights"
    files.write("broken", content[1])
    with pytest.raises(KeyProblem):
        keyring.reload()
    keyring.refuse(frozenset())
    assert files.access(keyring) == access


def test_a_node_does_not_start_with_broken_rights(tmp_path: Path, own: KeyPair) -> None:
    KeyFiles(tmp_path, own).write("with", "broken")
    with pytest.raises(KeyProblem, match=r"rights\.toml is not valid TOML"):
        Keyring(config_in(tmp_path), tmp_path)


def test_deleted_rights_do_not_uncover_a_role(tmp_path: Path, own: KeyPair) -> None:
    files = KeyFiles(tmp_path, own)
    files.write("with", "with")
    keyring = Keyring(config_in(tmp_path), tmp_path)
    for trusted in ("with", "broken", "with"):
        files.write(trusted, "deleted")
        assert keyring.must_reload()
        with pytest.raises(KeyProblem, match=r"attic has no access|not valid TOML"):
            keyring.reload()
        assert files.access(keyring) == "no rights"
    files.write("with", "without")
    keyring.reload()
    assert files.access(keyring) == "admin:attic"


def test_a_restart_without_the_rights_uncovers_no_role(tmp_path: Path, own: KeyPair) -> None:
    files = KeyFiles(tmp_path, own)
    for rights, access in [
        ("with", "read 'a'"),
        ("deleted", "no rights"),
        ("deleted", "no rights"),
        ("without", "admin:attic"),
        ("deleted", "admin:attic"),
    ]:
        files.write("with", rights)
        keyring = Keyring(config_in(tmp_path), tmp_path)
        keyring.save_limited(pytest.fail)
        assert files.access(keyring) == access
        assert ("attic has no access" in str(keyring.warnings())) == (access == "no rights")
    assert not (tmp_path / "limited-keys").exists()


@pytest.mark.parametrize("is_link", [False, True])
def test_rights_go_and_come_back_with_their_file(tmp_path: Path, own: KeyPair, is_link) -> None:
    files, path = KeyFiles(tmp_path, own), tmp_path / "rights.toml"
    if is_link:
        path.symlink_to("target")
    files.write("without", "with")
    keyring = Keyring(config_in(tmp_path), tmp_path)
    path.resolve().unlink()
    assert keyring.must_reload()
    with pytest.raises(KeyProblem) if is_link else nullcontext():
        keyring.reload()
    assert files.access(keyring) == "no rights"
    files.write("without", "with")
    assert keyring.must_reload()
    keyring.reload()
    assert files.access(keyring) == "read 'a'"
    files.write("without", "without")
    assert not keyring.must_reload()


def test_node_keys_stay_trusted_when_their_file_is_deleted(tmp_path: Path, own: KeyPair) -> None:
    KeyFiles(tmp_path, own).write("without", "without")
    keyring = Keyring(config_in(tmp_path), tmp_path)
    (tmp_path / "t.toml").unlink()
    with pytest.raises(KeyProblem, match="no such file"):
        keyring.reload()
    assert keyring.credentials.trust.node_keys(1) == (own.public,)
    assert keyring.access["keys"] == "invalid"
    with pytest.raises(KeyProblem, match="no such file"):
        Keyring(config_in(tmp_path), tmp_path)


@pytest.mark.parametrize("before", ["with", "broken"])
def test_rights_come_back_after_a_reload_without_their_file(tmp_path: Path, own, before) -> None:
    files = KeyFiles(tmp_path, own)
    files.write("without", "with")
    keyring = Keyring(config_in(tmp_path), tmp_path)
    for rights in before, "deleted", "deleted":
        files.write("without", rights)
        with pytest.raises(KeyProblem) if rights == "broken" else nullcontext():
            keyring.reload()
    assert not keyring.must_reload()
    files.write("without", "with")
    assert keyring.must_reload()


def test_a_role_that_was_hidden_during_a_mistake_stays_hidden(tmp_path: Path, own) -> None:
    files = KeyFiles(tmp_path, own)
    files.write("with", "without")
    keyring = Keyring(config_in(tmp_path), tmp_path)
    for trusted, rights in ("broken", "with"), ("with", "deleted"):
        files.write(trusted, rights)
        with pytest.raises(KeyProblem):
            keyring.reload()
    assert files.access(keyring) == "no rights"


def test_the_addresses_of_the_last_run_are_known_at_the_start(tmp_path, own, monkeypatch):
    trust_in(tmp_path, {1: own.public})
    (cache := tmp_path / "cache").mkdir()
    (cache / HINTS_NAME).write_text("pi2.local 10.0.0.2\n")
    monkeypatch.setenv("CACHE_DIRECTORY", str(cache))
    hints = Keyring(config_in(tmp_path), tmp_path).credentials.hints
    assert hints.addresses("pi2.local") == ("10.0.0.2",)
