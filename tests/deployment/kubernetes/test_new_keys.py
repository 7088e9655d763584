"""New keys for nodes that run."""

import signal
from base64 import b64decode, b64encode
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from tempfile import mkdtemp
from unittest.mock import Mock

import pytest

from raftpi.client import Client
from raftpi.errors import KeyProblem, RaftpiError
from raftpi.kubernetes.keys import access_from, update_secrets
from raftpi.kubernetes.supervisor import Supervisor
from tests.deployment.kubernetes import test_pod_parts, test_supervisor
from tests.deployment.kubernetes.pod import on_network
from tests.deployment.kubernetes.pods import ACCESS, NAMES, write_secret
from tests.deployment.kubernetes.test_pod_parts import change
from tests.support.waiting import wait_until

paths, pods = test_pod_parts.paths, test_supervisor.pods


def test_only_a_new_key_with_which_it_can_start_stops_the_daemon(paths, monkeypatch):
    child = Mock(status=None, has_failed=False)
    monkeypatch.setattr("raftpi.kubernetes.supervisor.Child", lambda *_: child)
    monkeypatch.setattr("raftpi.kubernetes.supervisor.ANSWER_US", 0)
    update = Supervisor(NAMES, paths, 2, Mock(), None)._update_files
    update()
    child.reset_mock()
    write_secret(new := paths.secret.with_name("new"))
    key = paths.secret / "node-1.key"
    same = key.read_text().replace("\n", "\r\n")
    change(key, same)
    update()
    of_another_node = (paths.secret / "node-0.key").read_text()
    for wrong in ("", "half", of_another_node, (new / key.name).read_text()):
        change(key, wrong)
        with pytest.raises(KeyProblem, match=r"node-1\.key is not a key .* for kv-1"):
            update()
    assert (paths.etc / "node.key").read_bytes() == same.encode()
    change(paths.secret / "trusted.toml", (new / "trusted.toml").read_text())
    update()
    update()
    assert [name for name, *_ in child.method_calls] == ["reload", "stop"]


def run_job(pods):
    """Complete the Secrets, and replace each file as the kubelet does.

    They are links. Into a plain trusted.toml, a client would save the keys of a late node.
    """
    with on_network(pods.network):
        update_secrets(pods.api.client(), NAMES, 3, access_from(ACCESS), print)
    new, version = pods.root / "new", Path(mkdtemp(dir=pods.root))
    for name, text in pods.api.objects["secrets", "kv-keys"]["data"].items():
        new.symlink_to(version / name)
        new.write_bytes(b64decode(text))
        new.chmod(0o440)
        new.rename(pods.root / "secret" / name)


def gateway_writes(pods):
    with suppress(OSError), closing(HTTPConnection(f"{pods.network}.3", 8000, 10)) as http:
        headers = {"Host": "kv", "Authorization": f"Bearer {pods.token}"}
        http.request("PUT", "/v1/kv/gateway", b"1", headers)
        return http.getresponse().status == 200


@pytest.mark.slow
@pytest.mark.limit_s(120)
@pytest.mark.soak
def test_nodes_gateway_and_an_open_client_take_over_new_keys(pods):
    def program_writes():
        with suppress(RaftpiError):
            return program.put("program", "1")

    def check(restarts):
        for node_id, count in enumerate(restarts, 1):
            pods.wait_for_log(node_id, "its key has changed", count)
        pods.wait_until_whole()
        # The gateway needs keys only for other nodes.
        if pods.statuses()[3].role == "leader":
            with pods.client() as client:
                client.transfer(2)
        wait_until(program_writes, "the program writes", 30)
        wait_until(lambda: gateway_writes(pods), "the gateway writes", 30)
        assert [pods.log(one).count("its key has changed") for one in (1, 2, 3)] == restarts

    pods.api.store("secrets", "kv-tokens", data={"admin": b64encode(pods.token.encode()).decode()})
    run_job(pods)
    pods.spawn(3, "web")
    test_supervisor.found(pods, 3)
    with Client(key=pods.root / "secret" / "admin.key") as program:
        check([0, 0, 0])
        del pods.api.objects["secrets", "kv-keys"]["data"]["node-1.key"]
        run_job(pods)
        check([0, 1, 0])
        # The Secret reaches the third pod only when the others already have a new leader.
        pods.processes[3].send_signal(signal.SIGSTOP)
        del pods.api.objects["secrets", "kv-keys"]
        run_job(pods)
        wait_until(
            lambda: any(one.role == "leader" for one in pods.statuses().values()), "one leads", 30
        )
        pods.processes[3].send_signal(signal.SIGCONT)
        check([1, 2, 1])
    assert test_supervisor.keys(pods) == [b"a", b"gateway", b"program"]
