"""What Kubernetes asks the gateway: probes without a token, and the names of Services."""

import pytest

from raftpi.config.file import check_text
from raftpi.errors import ConfigurationError
from raftpi.health.status_led import HUNG_AFTER_US
from raftpi.web.access_control import AccessControl
from raftpi.web.application import make_application
from tests.support.fake_feeds import make_status
from tests.unit.config.test_file import member
from tests.unit.web.asgi import ask
from tests.unit.web.protected import ProtectedApplication, RecordingApplication, silent_journal

POD = {"headers": {"host": "10.42.0.7:8000"}, "server": ("10.42.0.7", 8000)}


@pytest.fixture
def guarded(cluster, tmp_path):
    cluster.publish_healthy()
    return ProtectedApplication(tmp_path, make_application(cluster.gateway))


@pytest.mark.parametrize("method", ["GET", "HEAD"])
@pytest.mark.parametrize("host", ["10.42.0.7:8000", "any.example", ""])
def test_readiness_needs_no_token_and_no_known_host(guarded, method, host):
    assert guarded.ask(method, "/readyz/node", headers={"host": host}).status == 200


@pytest.mark.parametrize(
    "request_line", ["POST /readyz/node", "GET /readyz/node/", "GET /readyz/nodes", "GET /readyz"]
)
def test_similar_requests_need_a_token(guarded, request_line):
    assert guarded.ask(*request_line.split(), **POD).status == 401


def test_the_other_nodes_do_not_make_a_dead_or_frozen_one_ready(cluster, guarded):
    cluster.publish(make_status(2), make_status(3), after_us=HUNG_AFTER_US + 1)
    reply = guarded.ask("GET", "/readyz/node")
    assert (reply.status, b"the daemon does not answer" in reply.body) == (503, True)
    cluster.publish(make_status(1))
    assert guarded.ask("GET", "/readyz/node").status == 200
    cluster.status_feeds.disconnected = {1}
    assert guarded.ask("GET", "/readyz/node").status == 503


@pytest.mark.parametrize(("path", "status"), [("/healthz", 200), ("/readyz/node", 503)])
def test_probes_are_neither_limited_nor_logged(cluster, tmp_path, monkeypatch, path, status):
    monkeypatch.setattr("raftpi.web.access_control.REQUEST_BURST_COUNT", 2)
    monkeypatch.setattr("raftpi.web.access_control.REQUESTS_PER_S", 0.001)
    guarded = ProtectedApplication(tmp_path, make_application(cluster.gateway))
    guarded.lines.texts.clear()
    assert [guarded.ask("GET", path, **POD).status for _ in range(5)] == [status] * 5
    assert guarded.lines.texts == []
    others = [guarded.ask("GET", "/client/status", token=guarded.read, **POD) for _ in range(3)]
    assert [reply.status for reply in others] == [200, 200, 429]
    assert guarded.ask("GET", path, **POD).status == status


@pytest.mark.parametrize("host", ["10.42.0.7:8000", "localhost:54321"])
def test_prometheus_and_a_forwarded_port_need_only_a_token(guarded, host):
    where = POD | {"headers": {"host": host}}
    assert guarded.ask("GET", "/metrics", token=guarded.read, **where).status == 200
    assert guarded.ask("GET", "/metrics", **where).status == 401


def config_with(hosts):
    return check_text(f"[node]\nid = 1\n[web]\nhosts = {hosts}\n" + member(1), "raftpi.toml")


@pytest.mark.parametrize(
    ("host", "status"),
    [("kv.default.svc:8000", 200), ("[fd00::1]:80", 200), ("kv", 421), ("a.kv.default.svc", 421)],
)
def test_hosts_names_further_hosts(host, status):
    config = config_with('["KV.default.svc", "[fd00::1]"]')
    guard = AccessControl(RecordingApplication(), config, silent_journal())
    reply = ask(guard, "GET", "/", headers={"host": host})
    assert (reply.status, b"`hosts` in [web]" in reply.body) == (status, status == 421)


@pytest.mark.parametrize("hosts", ['"kv"', '["*"]', '["kv:8000"]', '["http://kv"]', '[""]', "[1]"])
def test_hosts_takes_only_a_list_of_names(hosts):
    with pytest.raises(ConfigurationError, match=r"raftpi.toml:4: web.hosts must be a list like"):
        config_with(hosts)


def test_anybody_learns_the_health_but_the_reasons_need_a_token(cluster, guarded):
    assert guarded.ask("GET", "/healthz/cluster").status == 200
    cluster.client.statuses.pop()
    assert guarded.ask("GET", "/healthz/cluster").status == 200  # no survey for each request
    cluster.publish(*cluster.client.statuses, after_us=1_000_000)
    reply = guarded.ask("GET", "/healthz/cluster")
    assert (reply.status, b"needs_attention" in reply.body) == (503, True)
    assert b"pi3" not in reply.body
    assert b"silent:pi3" in guarded.ask("GET", "/healthz/cluster", token=guarded.read).body
    assert guarded.ask("GET", "/healthz/cluster", token="wrong").status == 401
