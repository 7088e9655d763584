"""The programs that come with raftpi, when their cluster is replaced or another one is near."""

import json
import os
import threading
import urllib.request
from contextlib import suppress
from hashlib import sha256
from http.client import HTTPException
from unittest.mock import patch
from urllib.error import HTTPError

import pytest

from raftpi.errors import LockLost
from tests.integration.cluster.household import REPLACED, household  # noqa: F401
from tests.integration.cluster.sites import LIMIT_S, give_trust, keys_of, replace_key
from tests.integration.cluster.waiting import wait_until_online, wait_until_whole
from tests.integration.compatibility.versions import TODAY
from tests.integration.mqtt.programs import BRIDGE, PASSWORD, USER, Mosquitto, Subscriber
from tests.support.calendars import just_due
from tests.support.ports import free_port
from tests.support.waiting import wait_until

pytestmark = pytest.mark.soak
# Which node answers first is a matter of chance.
TRY_COUNT = 4
TOKEN = "the-token-of-bob"
HEADERS = {"Authorization": f"Bearer {TOKEN}"}
# The process of `raftpi one-board`, for an entry that needs neither systemd nor an interface.
HOLDER = """
import sys
from raftpi.client import Client
from raftpi.config.file import load_config
from raftpi.one_board.entries import Entry
from raftpi.one_board.process import Process

process = Process(Entry("pump"), load_config(sys.argv[1]), lambda text: print(text, flush=True))
process.serve(Client(key=sys.argv[2]))
"""


def raftpi(house, command, *words):
    return house.start("-m", "raftpi", command, "--key", house.key, *words)


def ask(url):
    """Return the status, the revision and the body."""
    try:
        answer = urllib.request.urlopen(
            urllib.request.Request(url, headers=HEADERS), timeout=2 * LIMIT_S
        )
    except HTTPError as error:
        answer = error
    with answer:
        return answer.status, answer.headers["Raftpi-Revision"], answer.read().decode()


class Follower(threading.Thread):
    """Reads from the gateway until that ends."""

    def __init__(self, url):
        super().__init__(daemon=True)
        self.url, self.seen = url, []
        self.start()

    def run(self):
        with suppress(OSError, HTTPException):
            self.follow()


class Stream(Follower):
    """`seen` has the names and the data of the events. It never connects again."""

    def follow(self):
        with urllib.request.urlopen(urllib.request.Request(self.url, headers=HEADERS)) as lines:
            for line in lines:
                field, _, text = line.decode().strip().partition(": ")
                if field == "event":
                    name = text
                elif field == "data":
                    self.seen.append((name, json.loads(text)))

    def keys(self):
        keys = {}
        for name, data in self.seen[:]:
            if name == "reset":
                keys.clear()
            keys |= {one["key"]: one["value"] for one in data.get("changes", ())}
        return keys

    def table(self, wanted, column):
        """Return a column of one of the dashboard's tables, by the names of the rows."""
        rows = {}
        for data in [data for name, data in self.seen[:] if name == wanted]:
            if data.get("reset"):
                rows.clear()
            rows |= {row["id"]: row for row in data["rows"]}
            for gone in data.get("deleted", ()):
                del rows[gone]
        return {row["name"]: row[column] for row in rows.values()}


class LongPoll(Follower):
    """The loop of "Wait for a change" in docs/HTTP.md. `seen` has the values."""

    def follow(self):
        after = 0
        while True:
            status, revision, value = ask(f"{self.url}?after={after}&wait=60s")
            if status == 200:
                self.seen.append(value)
            if status in (200, 304, 404):
                after = revision


class Gateway:
    def __init__(self, house, site):
        key = site.home(1) / "client.key"
        replace_key(key, site.clients["bob"])
        give_trust(site.trust(), key)
        tokens, digest = key.with_name("tokens.toml"), sha256(TOKEN.encode()).hexdigest()
        tokens.write_text(f'[[token]]\nname = "bob"\nrole = "admin"\nsha256 = "{digest}"\n')
        tokens.chmod(0o600)
        address = f"127.0.0.1:{free_port()}"
        self.url = f"http://{address}"
        with patch.dict(os.environ, RAFTPI_WEB_TOKENS=str(tokens)):
            self.running = house.start(
                "-m", "raftpi", "web", "--config", site.config(1), "--listen", address
            )

        def listens():
            with suppress(OSError):
                return ask(f"{self.url}/healthz")[0] == 200

        wait_until(listens, "the gateway listens", LIMIT_S)
        self.stream = Stream(f"{self.url}/v1/watch?prefix=home/&after=0")
        self.dashboard = Stream(f"{self.url}/v1/events")
        self.poll = LongPoll(f"{self.url}/v1/kv/home/site")

    def check(self, owner):
        keys = keys_of(owner)

        def shows_the_locks():
            tokens = {lock.name.decode(): lock.token for lock in owner.locks()}
            return self.dashboard.table("locks", "token") == tokens

        def shows_the_keys():
            shown = self.dashboard.table("keys", "value")
            return {name: shown[name] for name in shown if name.startswith("home/")} == keys

        wait_until(lambda: self.stream.keys() == keys, "the stream has the keys", LIMIT_S)
        wait_until(lambda: self.poll.seen[-1:] == [keys["home/site"]], "the poll ends", LIMIT_S)
        wait_until(shows_the_keys, "the dashboard has the keys", LIMIT_S)
        wait_until(shows_the_locks, "the dashboard has the locks", LIMIT_S)
        assert ask(f"{self.url}/v1/kv/home/site")[2] == keys["home/site"]
        assert ask(f"{self.url}/healthz")[0] == 200
        wait_until_online(self.url, **HEADERS)
        wait_until(lambda: ask(f"{self.url}/healthz/cluster")[0] == 200, "it is healthy", LIMIT_S)


class Bridge:
    def __init__(self, house, broker):
        self._broker = broker
        login = {"host": "127.0.0.1", "port": broker.port, "user": USER, "password": PASSWORD}
        lines = [f"{name} = {json.dumps(value)}\n" for name, value in login.items()]
        settings = house.directory / "bridge.toml"
        settings.write_text("".join(lines) + 'prefix = "home/"\n')
        self.running = house.start(BRIDGE, settings)

    def check(self, owner):
        def shows_the_keys():
            retained = self._broker.retained()
            shown = {one: retained[one].decode() for one in retained if one.startswith("raftpi/")}
            wanted = {f"raftpi/{key}": value for key, value in keys_of(owner).items()}
            return shown == wanted and retained.get("raftpi-cluster/status") == b"online"

        wait_until(shows_the_keys, "the topics equal the keys", LIMIT_S, poll_s=0.5)
        name = keys_of(owner)["home/site"]
        with Subscriber(self._broker.port) as subscriber:
            subscriber.send("raftpi/home/valve/set", name)
            wait_until(lambda: keys_of(owner).get("home/valve") == name, "it is set", LIMIT_S)


@pytest.fixture
def broker(tmp_path):
    mosquitto = Mosquitto(tmp_path)
    mosquitto.start()
    yield mosquitto
    mosquitto.program.kill()


@pytest.mark.parametrize("change", ["wipe", "restore"])
def test_they_come_through_a_change_without_a_restart(household, broker, monkeypatch, change):  # noqa: F811
    house = household
    monkeypatch.setenv("RAFTPI_KEY", str(house.key))
    home = house.site("home", [1]).found("backed-up")
    backup = home.back_up()
    with home.client() as owner:
        for number in range(100):  # a new cluster has lower revisions
            owner.put("home/count", str(number))
    home.name("home")
    file = house.directory / "site.txt"
    gateway, bridge = Gateway(house, home), Bridge(house, broker)
    holder = house.start("-c", HOLDER, home.config(1), house.key)
    watch = raftpi(house, "watch", "home/", "--after", 0)
    file_watch = raftpi(house, "watch", "home/site", "--file", file)
    forever = ("sh", "-c", "echo runs; exec sleep 1000")
    lock = raftpi(house, "lock", "heater", *forever)
    lock.wait_for("runs")
    standby = raftpi(house, "lock", "heater", *forever)
    job = raftpi(house, "once", "--calendar", just_due(), "--ttl", 15, "report", *forever)
    job.wait_for("runs")

    def check(name, run_count):
        holder.wait_for("pump runs here", run_count)
        watch.wait_for(f"put\thome/site\t{name}")
        wait_until(lambda: file.exists() and file.read_text() == name, "the file has it", LIMIT_S)
        with home.client() as owner:
            assert [one.value for one in owner.locks() if one.name.endswith(b"pump")] == [b"pi1"]
            bridge.check(owner)
            gateway.check(owner)

    check("home", 1)
    with home.client() as owner:
        wait_until(lambda: owner.locks("heater")[0].waiting_count, "the standby waits", LIMIT_S)
    home.switch_off()
    if change == "wipe":
        home.wipe()
        home.start()
    else:
        home.restore(backup)
    home.name("new")
    assert lock.process.wait(LIMIT_S) == LockLost.exit_code
    assert job.process.wait(LIMIT_S) == LockLost.exit_code
    standby.wait_for("runs")
    check("new", 2)
    for running in (gateway.running, bridge.running, holder, watch, file_watch, standby):
        assert running.process.poll() is None
        assert "Traceback" not in running.errors()
    for running in (gateway.running, holder, watch, file_watch, standby):
        assert running.errors().count(REPLACED) == 1
        assert "restart" not in running.errors().replace(str(house.directory), "")


def member_ids(site):
    return [one["id"] for one in json.loads(site.raftpi("member", "list", "--json"))["members"]]


def check_that_status_names(site, clusters):
    done = TODAY.end("-m", "raftpi", "status", "--check", "--key", str(site.key_file("anna")))
    assert done.returncode == 4
    assert f"2 separate clusters ({clusters})" in done.stdout


def rejoin(house, site, node_id):
    """Give a board the data of the cluster, whatever it has now."""
    site.switch_off(node_id)
    options = ("--config", site.config(node_id), "--key", site.key_file("anna"))
    command = house.start("-m", "raftpi", "rejoin", "--force", *options)
    wait_until(lambda: "old data is saved" in command.errors(), "it is set aside", LIMIT_S)
    site.start([node_id])
    assert command.process.wait(2 * LIMIT_S) == 0
    with site.client(1) as owner:
        cluster_ids = {one.id: one.cluster_id for one in owner.status()}
    assert cluster_ids[node_id] == cluster_ids[1]


def test_fresh_commands_beside_a_stray_board(household):  # noqa: F811
    home = household.site("home", [1, 2, 3, 4, 5]).found("home")
    home.let_lead(1)
    home.switch_off(5)
    practice = household.site("practice", [5])
    practice.take_board(home)
    practice.found("practice")
    for _ in range(TRY_COUNT):
        check_that_status_names(home, "pi1, pi2, pi3 and pi4; pi5")
        assert member_ids(home) == [1, 2, 3, 4, 5]
    for node_id in (2, 3, 4):
        rejoin(household, home, node_id)


def test_fresh_commands_beside_the_boards_from_before_a_recovery(household):  # noqa: F811
    home = household.site("home").found("home")
    wait_until_whole(home)
    home.switch_off()
    home.recover_out_of_reach()
    home.name("recovered", 1)
    home.start([2, 3])
    wait_until(lambda: sum(one.leader > 0 for one in home.statuses(1)) == 3, "both lead", LIMIT_S)
    for _ in range(TRY_COUNT):
        check_that_status_names(home, "pi1; pi2 and pi3")
        assert member_ids(home) == [1]
    for node_id in (3, 2):
        home.move_peer_address_of_pi1(node_id)
        rejoin(household, home, node_id)
