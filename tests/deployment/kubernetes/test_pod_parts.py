"""The files, the volume and the settings of a pod, without a daemon."""

from pathlib import Path
from unittest import mock
from unittest.mock import Mock

import pytest

from raftpi.cli.arguments import parse
from raftpi.cli.main import main
from raftpi.config.file import load_config
from raftpi.daemon.listeners import open_keyring
from raftpi.errors import ConfigurationError, KeyProblem, Refused
from raftpi.kubernetes import offline
from raftpi.kubernetes.decisions import Settings
from raftpi.kubernetes.files import Files
from raftpi.kubernetes.gateway import known_hosts, listen_address
from raftpi.kubernetes.log import Log
from raftpi.kubernetes.supervisor import Supervisor
from raftpi.kubernetes.volume import Volume
from raftpi.kubernetes.watcher import Watcher, recorded_in
from raftpi.storage.directory import DataDirectory, Identity, IdentityFile, write_identity
from raftpi.storage.real_disk import RealDisk
from raftpi.transport.keys import load_client_key
from tests.deployment.kubernetes.pod import paths_of
from tests.deployment.kubernetes.pods import NAMES, write_secret

THREE = Settings((1, 2, 3), "new")


@pytest.fixture
def paths(tmp_path):
    made = paths_of(tmp_path, 2)
    write_secret(made.secret)
    made.etc.mkdir(parents=True)
    (made.data / "lost+found").mkdir(parents=True)
    return made


def change(path, text):
    path.unlink()
    path.write_text(text)


def test_the_files_are_valid_and_name_only_the_given_nodes(paths):
    assert Files(NAMES, paths, 2).update(THREE)
    config = load_config(paths.config, {})
    assert config.me.peer == "tcp://kv-1.default.svc.cluster.local:7101"
    assert open_keyring(config).warnings() == []
    key = load_client_key(paths.etc / "client.key")
    assert [one.client for one in key.trust.nodes] == [one.client for one in config.members]
    assert key.trust.user_of(key.pair.public).startswith("admin:")


def test_the_files_are_written_again_only_after_a_change(paths):
    files = Files(NAMES, paths, 2)
    assert [files.update(THREE), files.update(THREE)] == [True, False]
    change(paths.secret / "rights.toml", "# new")
    assert files.update(THREE)
    assert (paths.etc / "rights.toml").read_text() == "# new"
    (paths.secret / "rights.toml").unlink()
    assert files.update(THREE)
    assert not (paths.etc / "rights.toml").exists()
    assert open_keyring(load_config(paths.config, {})).credentials.rights == {}


def test_tokens_that_the_secret_has_lost_are_gone(paths):
    files = Files(NAMES, paths, 2)
    files.update(THREE)
    (paths.secret / "web-tokens.toml").unlink()
    assert files.update(THREE)
    assert (paths.etc / "web-tokens.toml").read_bytes() == b""


@pytest.mark.parametrize(
    ("status", "lost"),
    [({"replicas": 5, "readyReplicas": 3}, "56"), ({"replicas": 5}, "0123456"), ({}, "56")],
    ids=["some are ready", "none is ready", "unknown"],
)
@pytest.mark.parametrize("has_dns", [True, False])
def test_a_restore_is_told_which_pods_serve_nobody(paths, monkeypatch, status, lost, has_dns):
    lost = lost if has_dns else "56"
    monkeypatch.setattr("raftpi.transport.resolver.look_up", lambda _: ("127.0.0.1",) * has_dns)
    api, call = Mock(), Mock(return_value=0)
    api.patch.return_value, api.get.return_value = {}, {"spec": {"replicas": 5}, "status": status}
    monkeypatch.setattr("raftpi.kubernetes.api.Api", lambda *_: api)
    monkeypatch.setattr("raftpi.kubernetes.offline.keep_daemon_stopped", Mock())
    monkeypatch.setattr("raftpi.cli.commands.kubernetes.Names.from_environment", lambda _: NAMES)
    monkeypatch.setattr("raftpi.cli.commands.kubernetes.Paths", lambda: paths)
    monkeypatch.setattr("raftpi.cli.commands.kubernetes._node_id", lambda _: 2)
    monkeypatch.setattr("subprocess.call", call)
    assert main(["kubernetes", "offline", "restore", "-", "--lost", "kv-0"]) == 0
    passed = parse(call.call_args.args[0][3:])
    assert (passed.file, passed.lost) == ("-", [*(f"kv-{n}" for n in lost), "kv-0"])


def test_a_secret_with_a_mistake_changes_no_file(paths):
    files = Files(NAMES, paths, 2)
    files.update(THREE)
    before = {path: path.read_bytes() for path in paths.etc.iterdir()}
    change(paths.secret / "trusted.toml", "[[node")
    with pytest.raises(KeyProblem, match=r"secret/trusted\.toml"):
        files.update(Settings((2,), "existing"))
    (paths.secret / "node-1.key").unlink()
    with pytest.raises(KeyProblem, match=r"no entry node-1\.key"):
        files.update(THREE)
    assert {path: path.read_bytes() for path in paths.etc.iterdir()} == before


def fill(paths, replica_id, cluster_id):
    """Give the volume an owner, and return the volume."""
    identity = Identity(replica_id=replica_id, node_id=2, name="kv-1", cluster_id=cluster_id)
    content = IdentityFile(identity=identity, newest_generation=0)
    write_identity(RealDisk(), DataDirectory(RealDisk(), str(paths.data)), content)
    return Volume(paths.data, 2)


def test_only_the_copies_of_a_member_that_was_removed_again_are_deleted(paths):
    for replica_id, cluster_id, was_removed in [
        (1, 7, True),
        (2, 7, False),
        (3, 8, True),
        (4, 8, True),
        (5, 8, True),
    ]:
        volume = fill(paths, replica_id, cluster_id)
        volume.set_aside(volume.replica(), was_removed=was_removed)
        assert volume.replica() is None
    kept = [Volume(path, 2).replica().replica_id for path in sorted(paths.data.glob("set-aside-*"))]
    assert kept == [1, 2, 5]
    assert (paths.data / "lost+found").is_dir()


def test_data_that_was_restored_meanwhile_stays(paths):
    old = fill(paths, 1, 7).replica()
    volume = fill(paths, 2, 8)
    assert volume.set_aside(old, was_removed=True)[1] == ""
    assert volume.replica().replica_id == 2


def test_setting_aside_is_finished_unless_a_restore_has_begun_it(paths):
    volume = fill(paths, 1, 7)
    (paths.data / "set-aside-1.unfinished").mkdir()
    prepared = paths.data / "identity.new-cluster"
    prepared.touch()
    volume.finish_setting_aside()
    assert volume.replica() is None
    assert (paths.data / "identity").exists()
    prepared.unlink()
    volume.finish_setting_aside()
    assert Path(paths.data, "set-aside-1", "identity").exists()


def test_a_leader_records_its_cluster_only_if_nobody_was_faster(fake_api):
    api, empty = fake_api.client(), fake_api.store("configmaps", "kv")
    fake_api.store("configmaps", "kv", data={"cluster-id": "a"})
    watcher = Watcher(api, "kv", Log(mock.Mock()), lambda: None)
    watcher.propose("b")
    assert watcher._cluster_id() == "a"
    watcher.propose("b")
    with mock.patch.object(api, "get", return_value=empty):
        assert watcher._cluster_id() is None
    assert recorded_in(fake_api.objects["configmaps", "kv"]) == "a"


def test_offline_names_the_command_and_goes_on_until_its_cluster_is_recorded(fake_api, monkeypatch):
    monkeypatch.setattr(offline, "POLL_S", 0)
    fake_api.store("configmaps", "kv", data={"cluster-id": "a"})
    fake_api.failure, said = 500, []

    def say(text):
        said.append(text)
        fake_api.failure = 0
        raise BrokenPipeError

    offline.record(fake_api.client(), NAMES, "b", say, former="a")
    assert """configmap kv --type merge -p '{"data":{"cluster-id":"b"}}'`""" in said[0]
    assert recorded_in(fake_api.objects["configmaps", "kv"]) == "b"


def test_of_two_restores_at_once_the_second_is_refused(fake_api, monkeypatch):
    monkeypatch.setattr(offline, "POLL_S", 0)
    api, before = fake_api.client(), fake_api.store("configmaps", "kv", data={"cluster-id": "a"})
    offline.record(api, NAMES, "b", print, former="a")
    answers = [before, fake_api.objects["configmaps", "kv"]]
    with (
        mock.patch.object(api, "get", side_effect=answers),
        pytest.raises(Refused, match="its cluster b is recorded"),
    ):
        offline.record(api, NAMES, "c", print, former="a")
    assert recorded_in(fake_api.objects["configmaps", "kv"]) == "b"


@pytest.mark.parametrize("text", ["a.org,b.org", '["a.org", "b.org"]'])
def test_the_gateway_knows_the_users_hosts_and_those_of_the_services(text):
    hosts = known_hosts(NAMES, {"RAFTPI_WEB_HOSTS": text})
    assert {"a.org", "b.org", "kv", "kv.default", "kv-6.default.svc.cluster.local"} <= set(hosts)


def test_the_gateway_listens_in_the_family_of_the_services():
    assert listen_address({"KUBERNETES_SERVICE_HOST": "127.0.0.1"}) == "0.0.0.0:8000"
    assert listen_address({"KUBERNETES_SERVICE_HOST": "::1"}) == "[::]:8000"


def test_the_environment_cannot_allow_a_second_founding(paths, fake_api, monkeypatch):
    monkeypatch.setenv("RAFTPI_CLUSTER_INITIAL_STATE", "new")
    with pytest.raises(ConfigurationError, match="RAFTPI_CLUSTER_INITIAL_STATE"):
        Supervisor(NAMES, paths, 2, fake_api.client(), None)


def test_an_eighth_pod_says_why_it_cannot_run():
    with pytest.raises(ConfigurationError, match="at most 7 replicas"):
        NAMES.node_id("kv-7")


@pytest.mark.parametrize("words", [["node"], ["web"], ["offline", "fsck", "--repair"]])
def test_outside_a_pod_the_commands_name_the_missing_variable(words, monkeypatch, capsys):
    monkeypatch.delenv("RAFTPI_KUBERNETES_NAME", raising=False)
    assert main(["kubernetes", *words]) == 10
    assert "RAFTPI_KUBERNETES_NAME" in capsys.readouterr().err
