"""The history on real daemons: authors, rights, restarts, a new card, a restore, and forget."""

import asyncio
import json
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import httpx
import pytest

from raftpi.client import AsyncClient, Author, Client, Put
from raftpi.client.io.acting_user import acts_for
from raftpi.errors import PermissionDenied, RaftpiError
from tests.integration.cluster.guarded import GuardedCluster
from tests.support.ports import free_ports
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow
RAFTPI = (sys.executable, "-m", "raftpi")
USER = acts_for().decode()
TOKENS = {"carla": ["--admin"], "dan": ["--write", "home/"], "guest": ["--read", "home/"]}


def raftpi(*words, code=0):
    done = subprocess.run([*RAFTPI, *map(str, words)], capture_output=True, text=True, timeout=120)
    assert done.returncode == code, done.stderr
    return done.stdout if code == 0 else done.stderr


class Home:
    """Three nodes with keys, and gateways with tokens on pi1 and pi2."""

    def __init__(self, directory, stack):
        self.cluster = GuardedCluster(directory, timing="wifi")
        self.cluster.write_rights(attic='write = ["home/"]', sensor='read = ["home/"]')
        file = directory / "tokens.toml"
        self._tokens = {
            name: raftpi("web-token", name, *options, "--file", file).strip()
            for name, options in TOKENS.items()
        }
        self._stack, self._urls = stack, {}
        stack.callback(self.cluster.stop)
        self.cluster.start()
        self.client("anna").put("ready", "")
        for node_id, port in zip((1, 2), free_ports(2), strict=True):
            self._start_gateway(node_id, port, file)
        for node_id in self._urls:
            wait_until(lambda node_id=node_id: self._serves(node_id), "the gateway serves")

    def client(self, name):
        return self._stack.enter_context(Client(key=self.cluster.key_file(name), timeout_s=60))

    def command(self, name, *words, code=0):
        return raftpi(*words, "--key", self.cluster.key_file(name), "--timeout", 60, code=code)

    def http(self, token, request, body=None, node_id=1):
        method, path = request.split()
        headers = {"Authorization": f"Bearer {self._tokens[token]}"}
        url = self._urls[node_id] + path
        return httpx.request(
            method, url, content=body, headers=headers, timeout=60, trust_env=False
        )

    def _start_gateway(self, node_id, port, tokens):
        home = self.cluster.home(node_id)
        config = home / "gateway.toml"
        web = f'[web]\nlisten = "127.0.0.1:{port}"\ntokens = "{tokens}"\n'
        config.write_text((home / "raftpi.toml").read_text() + web)
        shutil.copy(self.cluster.key_file("anna"), home / "client.key")
        words = ["web", "--config", config]
        gateway = self._stack.enter_context(subprocess.Popen([*RAFTPI, *words]))
        self._stack.callback(gateway.kill)
        self._urls[node_id] = f"http://127.0.0.1:{port}"

    def _serves(self, node_id):
        with suppress(httpx.TransportError):
            return self.http("carla", "GET /v1/kv/ready", node_id=node_id).status_code == 200
        return False


@pytest.fixture(scope="module")
def home(tmp_path_factory):
    with ExitStack() as stack:
        yield Home(tmp_path_factory.mktemp("home"), stack)


@pytest.mark.soak
def test_each_of_forty_writers_is_named_and_rights_hold(home):
    anna, attic = home.client("anna"), home.client("attic")

    async def put_async(key):
        async with AsyncClient(key=home.cluster.key_file("bob"), timeout_s=60) as bob:
            await bob.put(key, "1")

    def over_http(token, node_id):
        return lambda key: home.http(token, f"PUT /v1/kv/{key}", "1", node_id).raise_for_status()

    ways = [
        *[
            (over_http(token, node), f"token {token}")
            for token in ("carla", "dan")
            for node in (1, 2)
        ],
        (lambda key: home.command("bob", "put", key, 1), f"bob for {USER}"),
        (lambda key: anna.put(key, "1"), f"{USER} via anna"),
        (lambda key: attic.put(key, "1"), f"attic for {USER}"),
        (lambda key: asyncio.run(put_async(key)), f"bob for {USER}"),
    ]
    with ThreadPoolExecutor(40) as pool:
        list(pool.map(lambda number: ways[number % 8][0](f"home/many/{number}"), range(40)))
    changes = attic.history("home/many/", prefix=True).changes
    # The gateway on the leader's board uses the Unix socket.
    found = {
        int(one.key_text.removeprefix("home/many/")): one.author.acts_for
        if one.author.is_admin and one.author.acts_for.startswith("token")
        else str(one.author)
        for one in changes
    }
    assert found == {number: ways[number % 8][1] for number in range(40)}
    assert {one.author.key for one in changes} <= {"anna", "bob", "attic", "pi1", "pi2"}
    document = json.loads(home.command("attic", "history", "--prefix", "home/many/", "--json"))
    assert (
        document["changes"]
        == home.http("dan", "GET /v1/history?prefix=home/many/").json()["changes"]
    )
    assert len(document["changes"]) == 40
    check_rights(home, anna, attic)


def check_rights(home, anna, attic):
    """No limited key or token learns anything outside its prefix, and only an admin forgets."""
    anna.put("homeless", "secret")
    anna.forget("hom", prefix=True)
    for way in ("key", "token"):
        anna.transaction([Put("home/a", way), Put("home/b", way), Put("homeless", way)])
        if way == "key":
            assert attic.revert("home/a", dry_run=True).other_keys == (b"home/b",)
        else:
            answer = home.http("dan", "POST /v1/revert/home/a").json()
            assert (answer["outcome"], answer["other_keys"]) == ("committed", [{"key": "home/b"}])
    assert anna.get("home/a").text == "key"
    assert anna.revert("home/b", dry_run=True).other_keys == (b"home/a", b"homeless")
    [forgotten] = attic.history("home/", prefix=True).forgotten
    assert (forgotten.name, forgotten.author) == (
        b"home/",
        Author(key="anna", is_admin=True, acts_for=USER),
    )
    for name, call in (
        ("sensor", lambda client: client.history("home/a")),
        ("sensor", lambda client: client.revert("home/a", dry_run=True)),
        ("attic", lambda client: client.history("home", prefix=True)),
        ("attic", lambda client: client.revert("homeless")),
        ("attic", lambda client: client.forget("home/a")),
        ("bob", lambda client: client.forget("home/a")),
    ):
        with pytest.raises(PermissionDenied):
            call(home.client(name))
    for token, request in (
        ("guest", "GET /v1/history/home/a"),
        ("dan", "GET /v1/history"),
        ("dan", "POST /v1/revert/homeless?dry_run=true"),
        ("dan", "POST /v1/forget/home/a"),
    ):
        assert home.http(token, request).status_code == 403
    assert "never reverted" in home.http("carla", "POST /v1/revert/one-board/x").text
    assert home.http("carla", "POST /v1/forget?prefix=").status_code == 400
    revision = home.http("carla", "POST /v1/forget/home/a").json()["revision"]
    last = anna.history("home/a").forgotten[-1]
    assert (last.revision, last.author.acts_for) == (revision, "token carla")


def files_with(cluster, text):
    found = []
    for path in cluster.directory.glob("*/data/**/*"):
        with suppress(FileNotFoundError, IsADirectoryError):
            found += [path] * (text in path.read_bytes())
    return found


def test_all_boards_agree_through_a_forget_restarts_and_a_new_card(steady, tmp_path):
    where = ("--dir", steady.directory, "--timeout", 60)
    with Client(steady.endpoints(), timeout_s=60) as client:
        for key, value in (("heating", "21"), ("heating", "30"), ("wifi", "hunter2")):
            client.put(key, value)
        wait_until(lambda: len(files_with(steady, b"hunter2")) == 3, "all logs have the password")
        steady.kill(3)
        client.put("wifi", "new")
        with client.watch("") as watch:
            assert "are forgotten" in raftpi("forget", "wifi", *where)
            steady.start_node(3)
            wait_until(lambda: not files_with(steady, b"hunter2"), "no file has the password")
            assert "heating: 30 -> 21\n" in raftpi("revert", "heating", *where)
            event = watch.wait(60)
            assert (event.is_reset, [one.text for one in event.changes]) == (False, ["21"])
        wanted = client.history("", prefix=True)
        assert [one.text for one in wanted.changes] == ["21", "30", "21"]
        for node in steady.nodes:
            steady.kill(node.id)
        steady.start()
        steady.stop(2)
        raftpi("rejoin", 2, "--force", "--start", *where)
        for node in steady.nodes:
            wait_until(lambda node=node: leads(client, node.id), f"pi{node.id} leads")
            found = client.history("", prefix=True)
            assert (found.changes, found.forgotten) == (wanted.changes, wanted.forgotten)
        raftpi("backup", tmp_path / "backup.jsonl", *where)
    steady.stop_all()
    raftpi("restore", tmp_path / "backup.jsonl", 1, "--start", *where)
    assert "No change after revision" in raftpi("history", "heating", *where)
    raftpi("put", "heating", 25, *where)
    [_, row, _, *_] = raftpi("history", "heating", *where).splitlines()
    assert row.split()[-2:] == ["21", "25"]


def leads(client, node_id):
    with suppress(RaftpiError):
        client.transfer(node_id)
        return any(one.id == one.leader == node_id for one in client.status())
    return False


def test_a_gateway_knows_a_token_for_reading_before_its_first_watch(home):
    anna = home.client("anna")
    anna.put("home/door", "1234")
    after = anna.get("home/door").revision - 1
    anna.put("home/door", "5678")
    url = f"{home._urls[2]}/v1/watch?prefix=home/door&after={after}"
    headers = {"Authorization": f"Bearer {home._tokens['guest']}"}
    with httpx.stream("GET", url, headers=headers, timeout=60, trust_env=False) as response:
        first = next(line for line in response.iter_lines() if "home/door" in line)
    assert '"1234"' in first
