"""The MQTT bridge between real nodes and Debian's mosquitto."""

import asyncio
import json
import signal
import socket
import sys
import time
from contextlib import closing

import pytest
import yaml

from examples.mqtt.bridge import Bridge, HealthCheck, Settings, topic_of
from examples.thermostat import thermostat
from raftpi.client import AsyncClient, Client, Put
from raftpi.errors import Refused
from tests.integration.cluster.conftest import make_cluster, three  # noqa: F401
from tests.integration.cluster.guarded import GuardedCluster
from tests.integration.cluster.waiting import wait_until_whole
from tests.integration.compatibility.versions import FLOOR, TODAY, release_from_history
from tests.integration.mqtt.programs import (
    BRIDGE,
    DEBIAN_PAHO,
    ENVIRONMENT,
    PASSWORD,
    USER,
    Mosquitto,
    Program,
    Subscriber,
    run,
)
from tests.project.docs.blocks import blocks
from tests.support.ports import free_port
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

STATUS, HEALTH = "raftpi-cluster/status", "raftpi-cluster/health"
ACTIVE, WAITING = "active: read all", "waiting for the lock"
ODD_KEYS = [
    *(b"", b"+", b"#", b"a+/#b", b"%", b"%2B", b"$SYS", b"/", b"a//b/", b"set", b"a/set", b"%73et"),
    *(b"\0", b"\n\x7f\xc2\x85", b"\xff\xfe", b"\xed\xa0\x80", b"../outside", b"/" * 900),
    *(text.encode() for text in ("Küche 🌱", "\ufdd0", "\uffff", "\U0010fffe")),
]
both_pahos = pytest.mark.parametrize("paho", ["", DEBIAN_PAHO], ids=["pypi", "debian"])


class Home:
    """A cluster, a broker that is not started yet, and bridges."""

    def __init__(self, cluster, client, directory, **environment):
        self._environment = environment
        self.library = ENVIRONMENT["PYTHONPATH"]
        self.cluster, self.client, self._directory = cluster, client, directory
        self.broker = Mosquitto(directory)
        self.programs = []

    def start(self, *words, paho=""):
        program = Program(
            words,
            self._directory / f"program{len(self.programs)}.log",
            **self._environment,
            PYTHONPATH=f"{self.library}:{paho}",
        )
        self.programs.append(program)
        return program

    def bridge(self, paho="", **changes):
        login = {"host": "127.0.0.1", "port": self.broker.port, "user": USER, "password": PASSWORD}
        settings = login | {"prefix": "home/", "ttl_s": 60} | changes
        path = self._directory / f"settings{len(self.programs)}.toml"
        path.write_text("".join(f"{name} = {json.dumps(one)}\n" for name, one in settings.items()))
        return self.start(sys.executable, BRIDGE, path, paho=paho)

    def subscriber(self):
        return Subscriber(self.broker.port)

    def keys(self):
        return {entry.key: entry.value for entry in self.client.list()}

    def wait_until_topics_equal_keys(self, but=()):
        def are_equal():
            retained = self.broker.retained()
            shown = {one: retained[one] for one in retained if one.startswith("raftpi/")}
            entries = [entry for entry in self.client.list("home/") if entry.value]
            wanted = {topic_of("raftpi", entry.key): entry.value for entry in entries}
            return shown == wanted | dict(but) and retained.get(STATUS) == b"online"

        wait_until(are_equal, "the topics equal the keys", 60, poll_s=0.2)

    def wait_for_topics(self, wanted):
        wait_until(lambda: wanted.items() <= self.broker.retained().items(), str(wanted), 60)

    def round_trip(self, subscriber):
        """Wait until the bridge has handled all earlier messages and changes."""
        value = str(len(subscriber.messages)).encode()
        subscriber.send("raftpi/home/trip/set", value)
        wait_until(lambda: value in subscriber.payloads("raftpi/home/trip"), "it is shown", 60)

    def assert_no_message_circles(self):
        with self.subscriber() as subscriber:
            self.round_trip(subscriber)
            before = len(subscriber.messages)
            for _ in range(3):
                self.round_trip(subscriber)
            topics = [one.topic for one in subscriber.messages[before:]]
        # A change of the leader may come at any time.
        topics = [one for one in topics if not one.startswith("raftpi-cluster/")]
        assert topics == 3 * ["raftpi/home/trip/set", "raftpi/home/trip"]

    def close(self):
        for program in filter(None, [*self.programs, self.broker.program]):
            program.kill()
            print(program.output()[-3000:])
        assert not any("Traceback" in program.output() for program in self.programs)


@pytest.fixture
def home(three, tmp_path):  # noqa: F811
    with Client(three.endpoints(), timeout_s=30) as client:
        made = Home(three, client, tmp_path, RAFTPI_ENDPOINTS=",".join(three.endpoints()))
        yield made
    made.close()


@pytest.fixture
def home_with_rights(tmp_path):
    """The key of the bridge has the rights that the manual names."""
    cluster = GuardedCluster(tmp_path)
    cluster.write_rights(bridge='write = ["home/"]')
    cluster.start()
    with Client(key=cluster.key_file("anna"), timeout_s=30) as client:
        made = Home(cluster, client, tmp_path, RAFTPI_KEY=str(cluster.key_file("bridge")))
        yield made
    cluster.stop()
    made.close()


@both_pahos
def test_odd_keys_stay_data_in_both_directions(home, paho):
    home.broker.start()
    keys = {b"home/" + key: b"\xff" + key for key in ODD_KEYS} | {b"homework": b"secret"}
    home.client.transaction([Put(key=key, value=value) for key, value in keys.items()])
    bridge = home.bridge(paho)
    home.wait_for_topics({"raftpi/home/%73et": b"\xffset", "raftpi/home/%23": b"\xff#"})
    home.wait_until_topics_equal_keys()
    home.assert_no_message_circles()
    assert home.keys().items() >= keys.items()

    with home.subscriber() as subscriber:
        for key in ODD_KEYS:
            subscriber.send(topic_of("raftpi", b"home/" + key) + "/set", key + b"\0")
            keys[b"home/" + key] = key + b"\0"
        subscriber.send("raftpi/home/%2B/set", b"")
        del keys[b"home/+"]
        for outside in ("raftpi/home/set", "raftpi/homework/set", "raftpi-cluster/home/x/set"):
            subscriber.send(outside, "outside")
        subscriber.send(f"raftpi/home/{'long' * 300}/set", "refused")
        subscriber.send("raftpi/home/retained/set", "ignored", retain=True)
        subscriber.send("raftpi/home/%23/set", "", retain=True)
        subscriber.send("raftpi/home/%25", "not the value", retain=True)
        subscriber.send("raftpi/home/stranger", "no key", retain=True)
        home.round_trip(subscriber)
    home.client.delete("home/trip")
    assert home.keys() == keys

    home.client.put("home/$SYS", "")
    home.client.put("home/a/set", bytes(600_000))
    bridge.wait_for("too large")
    wait_until(lambda: "raftpi/home/a/%73et" not in home.broker.retained(), "it is cleared", 60)
    home.client.delete("home/a/set")
    home.wait_until_topics_equal_keys(but={"raftpi/home/retained/set": b"ignored"})
    home.assert_no_message_circles()
    assert bridge.output().count(WAITING) == 1  # the broker has never closed the connection


@pytest.mark.soak
def test_topics_follow_a_restart_of_the_broker_and_an_overflowed_history(home):
    home.broker.start()
    home.client.transaction([Put(key=b"home/%d" % n, value=b"1") for n in range(1000)])
    removed_board = {"homeassistant/sensor/raftpi/role_2f_old/config", "raftpi-cluster/role/old"}
    foreign = {"raftpi/home", "raftpi/home/5%", "raftpi/home/0/set", "raftpi-cluster/note"}
    foreign |= {f"homeassistant/{kind}/raftpi/light/config" for kind in ("switch", "sensor")}
    with home.subscriber() as subscriber:
        for number in range(2500):  # more than mosquitto queues for a client
            subscriber.send(f"raftpi/home/deleted/{number}", "old", retain=True)
        for topic in (*removed_board, *foreign):
            subscriber.send(topic, "{}", retain=True)
        subscriber.catch_up()
    bridge = home.bridge(DEBIAN_PAHO)
    home.wait_until_topics_equal_keys(
        but={one: b"{}" for one in foreign if one.startswith("raftpi/")}
    )
    home.assert_no_message_circles()
    assert home.client.get("home/0").value == b"1"
    assert home.broker.retained().keys() & (removed_board | foreign) == foreign

    home.broker.program.kill()
    home.client.delete_prefix("home/1")
    home.broker.start()
    home.wait_until_topics_equal_keys()
    home.assert_no_message_circles()

    resets = bridge.output().count(ACTIVE)
    bridge.process.send_signal(signal.SIGSTOP)
    home.client.put("home/0", "answers the request that waits")
    home.client.delete_prefix("home/2")
    for number in range(12):
        home.client.put("home/large", bytes([number]) * 400_000)
    wait_until_whole(home.cluster)
    bridge.process.send_signal(signal.SIGCONT)
    bridge.wait_for(ACTIVE, resets + 1)
    home.wait_until_topics_equal_keys()
    home.assert_no_message_circles()


@pytest.mark.soak
def test_another_bridge_continues_and_the_old_one_does_no_harm(home):
    home.broker.start()
    home.client.put("home/deleted", "1")
    first = home.bridge(DEBIAN_PAHO, ttl_s=4)
    home.wait_until_topics_equal_keys()
    second = home.bridge(ttl_s=4)
    second.wait_for(WAITING)
    with home.subscriber() as subscriber:
        home.round_trip(subscriber)
        # Like a board without power, a paused bridge keeps its connection open.
        first.process.send_signal(signal.SIGSTOP)
        subscriber.send("raftpi/home/late/set", "only the paused bridge has this")
        home.client.delete("home/deleted")
        second.wait_for(ACTIVE)
        home.wait_until_topics_equal_keys()
        home.client.put("home/new", "1")
        first.process.send_signal(signal.SIGCONT)
        first.wait_for(WAITING, 2)
        home.round_trip(subscriber)
        assert subscriber.payloads(STATUS)[-1] == b"online"
        assert subscriber.payloads(STATUS).count(b"offline") <= 1
    assert home.client.get("home/late") is None

    second.kill()
    home.client.delete("home/new")
    first.wait_for(ACTIVE, 2)
    home.wait_until_topics_equal_keys()
    home.assert_no_message_circles()

    first.process.terminate()
    assert first.process.wait() == 0
    home.wait_for_topics({STATUS: b"offline"})
    assert home.client.locks() == []


@pytest.mark.soak
@both_pahos
def test_values_above_a_limit_that_is_not_announced_are_left_out(home, paho):
    home.broker.start("message_size_limit 2048")
    # More than the 20 messages that may be without an answer.
    home.client.transaction([Put(key=b"home/%d" % n, value=bytes(2049)) for n in range(30)])
    home.client.put("home/grows", bytes(2048))
    bridge = home.bridge(paho)
    home.wait_for_topics({"raftpi/home/grows": bytes(2048), STATUS: b"online"})
    bridge.process.send_signal(signal.SIGSTOP)
    for key, size_bytes in ("grows", 3000), ("shrinks", 3000), ("shrinks", 1):
        home.client.put(f"home/{key}", bytes(size_bytes))
    bridge.process.send_signal(signal.SIGCONT)
    bridge.wait_for("is left out: the value is too large for the broker", 32)
    home.assert_no_message_circles()
    shown = {one for one in home.broker.retained() if one.startswith("raftpi/")}
    assert shown == {"raftpi/home/shrinks", "raftpi/home/trip"}
    assert bridge.output().count(WAITING) == 1


@pytest.mark.parametrize("outage_s", [0, pytest.param(15, marks=pytest.mark.soak)])
def test_topics_change_in_the_order_of_the_writes(home, outage_s):
    home.broker.start()
    steps = [("up", b"off"), ("down", b"on")]
    for name, value in steps:
        home.client.put(f"home/{name}", value)
    with home.subscriber() as subscriber:
        home.bridge()
        home.wait_until_topics_equal_keys()
        stopped = home.cluster.running()[:2] if outage_s else ()
        for node_id in stopped:
            home.cluster.kill(node_id)
        for number in range(40):
            name, value = ("up", "down")[number % 2], b"%d" % number
            steps.append((name, value))
            subscriber.send(f"raftpi/home/{name}/set", value)
        time.sleep(outage_s)  # noqa: TID251 (the length of the outage is what is tested)
        for node_id in stopped:
            home.cluster.start_node(node_id)
        home.round_trip(subscriber)
    shown = [(one.topic.removeprefix("raftpi/home/"), one.payload) for one in subscriber.messages]
    assert [step for step in shown if step[0] in ("up", "down")] == steps


@pytest.mark.soak
def test_a_busy_topic_delays_no_other_and_sigterm_loses_no_message(home):
    home.broker.start()
    home.client.put("home/door", "closed", ttl_s=600)
    bridge = home.bridge(DEBIAN_PAHO)
    home.wait_until_topics_equal_keys()
    with home.subscriber() as subscriber:
        for number in range(500):
            subscriber.send("raftpi/home/busy/set", str(number))
        subscriber.send("raftpi/home/door/set", "open")
        wait_until(lambda: b"open" in subscriber.payloads("raftpi/home/door"), "it is shown", 60)
        assert len(subscriber.payloads("raftpi/home/busy")) < 400
        assert home.client.ttl("home/door").ttl_s is None

        bridge.process.send_signal(signal.SIGSTOP)
        for number in range(100):
            subscriber.send(f"raftpi/home/last/{number % 10}/set", str(number))
        subscriber.catch_up()
        bridge.process.terminate()
        bridge.process.send_signal(signal.SIGCONT)
        assert bridge.process.wait() == 0
    assert [int(entry.value) for entry in home.client.list("home/last/")] == list(range(90, 100))
    assert home.client.get("home/busy").value == b"499"


@pytest.mark.soak
def test_a_bridge_with_forbidden_or_used_topics_says_so_and_takes_no_lock(home, tmp_path):
    rules = ["readwrite #", "deny raftpi/secret/#", "deny other-cluster/#"]
    (tmp_path / "acl").write_text(f"user {USER}\n" + "".join(f"topic {one}\n" for one in rules))
    home.broker.start(f"acl_file {tmp_path}/acl")
    no_keys, no_status = home.bridge(DEBIAN_PAHO, prefix="secret/"), home.bridge(topic="other")
    first = home.bridge()
    home.wait_until_topics_equal_keys()
    second = home.bridge(DEBIAN_PAHO, prefix="garden/")
    second.wait_for("the bridge of home/ uses the topic raftpi: set another `topic`", 2)
    no_keys.wait_for("['raftpi/secret/%']: see the broker's ACL")
    no_status.wait_for("['other-cluster/%']: see the broker's ACL")
    assert [one.output().count(WAITING) for one in (first, second, no_keys, no_status)] == [
        1,
        0,
        0,
        0,
    ]


@pytest.mark.soak
def test_the_pause_does_not_grow_with_restarts_of_the_broker(home):
    home.client.put("home/a", "1")
    bridge = home.bridge()
    for count in range(1, 5):
        bridge.wait_for("trying again when the broker starts", count)
        home.broker.start()
        home.wait_until_topics_equal_keys()
        home.broker.program.kill()
    assert "trying again in 2 s" not in bridge.output()


def test_the_cluster_refuses_a_write_that_comes_after_the_end_of_the_lock(home):
    async def write_twice():
        async with AsyncClient(home.cluster.endpoints(), timeout_s=30) as client:
            async with client.lock("bridge", 60) as lock:
                settings = Settings(host="127.0.0.1", prefix="home/")
                bridge = Bridge(settings, client, client, lock, HealthCheck())
                await bridge.write(b"home/a", b"in time")
            await bridge.write(b"home/a", b"late")

    asyncio.run(write_twice())
    assert home.keys() == {b"home/a": b"in time"}


@pytest.mark.soak
def test_a_removed_board_loses_its_topics_and_the_lock_names_the_board(home):
    home.broker.start()
    home.bridge()
    leader = wait_until_whole(home.cluster)
    removed = next(node for node in home.cluster.nodes if node.id != leader)
    home.wait_for_topics({f"raftpi-cluster/role/{removed.name}": b"follower"})
    assert [lock.value for lock in home.client.locks()] == [socket.gethostname().encode()]

    def is_forgotten():
        return not any(removed.name in topic for topic in home.broker.retained())

    home.client.change_members("remove", removed.id, force=True)
    wait_until(is_forgotten, "the board has no topics although it runs", 60, poll_s=0.2)
    home.wait_for_topics({HEALTH: b"degraded"})  # its daemon must be stopped
    home.cluster.kill(removed.id)
    home.wait_for_topics({HEALTH: b"ok"})
    assert removed.id not in [one.id for one in home.client.survey(others_s=30)]


@pytest.mark.soak
def test_home_assistant_sees_a_killed_leader_and_a_lost_majority(home):
    home.broker.start()
    home.bridge(ttl_s=4)
    leader = home.cluster.node(wait_until_whole(home.cluster))
    role, health = f"raftpi-cluster/role/{leader.name}", "raftpi-cluster/health"
    home.wait_for_topics({health: b"ok", STATUS: b"online"})
    with home.subscriber() as subscriber:
        home.round_trip(subscriber)
        config = "homeassistant/sensor/raftpi/health/config"
        before = len(subscriber.payloads(config))
        subscriber.send("homeassistant/status", "online")
        wait_until(lambda: len(subscriber.payloads(config)) > before, "it is announced again")

    home.cluster.kill(leader.id)
    home.client.put("home/a", "1")
    home.wait_for_topics({role: b"offline", health: b"degraded"})
    home.wait_until_topics_equal_keys()

    home.cluster.kill(home.cluster.running()[0])
    home.wait_for_topics({STATUS: b"offline", "raftpi/home/a": b"1"})
    for node in home.cluster.nodes:
        home.cluster.start_node(node.id)
    home.client.delete("home/a")
    home.wait_until_topics_equal_keys()
    home.wait_for_topics({health: b"ok"})
    home.assert_no_message_circles()


@pytest.mark.soak
@pytest.mark.parametrize("release", [None, FLOOR], ids=["today", "oldest"])
def test_the_health_is_that_of_the_command(make_cluster, tmp_path, release):  # noqa: F811
    """The role also copies the bridge to boards that still have an older raftpi."""
    cluster = make_cluster(1)
    with (cluster.home(1) / "raftpi.toml").open("a") as config:
        config.write("\n[store]\nlimit_bytes = 2000000\n")
    cluster.start()
    endpoints = ",".join(cluster.endpoints())
    version = release_from_history(release, tmp_path / "release") if release else TODAY
    client = Client(endpoints, timeout_s=30)
    with client, closing(Home(cluster, client, tmp_path, RAFTPI_ENDPOINTS=endpoints)) as home:
        if release:
            home.library = tmp_path / "release"
        home.broker.start()
        home.bridge()
        home.wait_for_topics({HEALTH: b"ok", STATUS: b"online"})
        with pytest.raises(Refused):
            [client.put(f"log/{number}", bytes(20_000)) for number in range(200)]
        home.wait_for_topics({HEALTH: b"degraded"})
        retained = home.broker.retained()
        sensor = json.loads(retained["homeassistant/sensor/raftpi/health/config"])
        attributes = json.loads(retained[sensor["json_attributes_topic"]])
        assert [problem["id"] for problem in attributes["problems"]] == ["memory:pi1"]
        check = version.end("-m", "raftpi", "status", "--check", "--json", "--endpoints", endpoints)
        assert attributes == json.loads(check.stdout)
        client.delete_prefix("log/")
        home.wait_for_topics({HEALTH: b"ok"})


@pytest.mark.soak
def test_a_broker_that_lost_its_power_has_no_status_that_stays(home, tmp_path):
    settings = "persistence true", f"persistence_location {tmp_path}/"
    home.broker.start(*settings)
    bridge = home.bridge()
    home.wait_for_topics({HEALTH: b"ok", STATUS: b"online"})
    home.broker.program.process.send_signal(signal.SIGUSR1)
    wait_until((tmp_path / "mosquitto.db").exists, "the broker has saved its topics")
    home.broker.program.kill()
    bridge.kill()
    home.broker.start(*settings)
    with home.subscriber() as subscriber:
        saved = {one.topic: one.properties for one in subscriber.messages}
    assert all(0 < saved[topic].MessageExpiryInterval <= 120 for topic in (STATUS, HEALTH))


def test_the_entities_of_the_manual_forget_a_deleted_key():
    """Home Assistant ignores an empty payload, and takes the text None for an unknown state."""
    [text] = blocks("docs/MQTT.md", "yaml", "number:")
    entities = [entity for one in yaml.safe_load(text)["mqtt"] for entity in one.values()]
    assert [entity["value_template"] for entity in entities] == 2 * ["{{ value or None }}"]


def test_the_number_of_the_manual_changes_the_set_point_of_the_thermostat(home):
    [text] = blocks("docs/MQTT.md", "yaml", "number:")
    [number] = [one["number"] for one in yaml.safe_load(text)["mqtt"] if "number" in one]
    home.broker.start()
    home.client.put(thermostat.SET_POINT, "18")
    home.bridge()
    home.wait_for_topics({number["availability_topic"]: b"online", number["state_topic"]: b"18"})
    with home.subscriber() as subscriber:
        for celsius in number["min"], number["min"] + number["step"], number["max"]:
            subscriber.send(number["command_topic"], str(celsius))
            home.wait_for_topics({number["state_topic"]: str(celsius).encode()})
            assert thermostat.number_in(home.client.get(thermostat.SET_POINT), 0) == celsius


@both_pahos
def test_tls_and_what_is_said_if_the_login_fails(home, paho, tmp_path):
    certificate, key, port = tmp_path / "broker.pem", tmp_path / "broker.key", free_port()
    run(
        *("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"),
        *("-nodes", "-subj", "/CN=broker", "-addext", "subjectAltName=IP:127.0.0.1"),
        *("-keyout", key, "-out", certificate),
    )
    bridge = home.bridge(paho, port=port, ca_file=str(certificate))
    bridge.wait_for(f"no broker at 127.0.0.1:{port}")
    home.broker.start(f"listener {port} 127.0.0.1", f"certfile {certificate}", f"keyfile {key}")
    wrong_password = home.bridge(paho, password="wrong")
    unknown_authority = home.bridge(paho, port=port, tls=True)
    wrong_password.wait_for("the broker refuses the user 'anna': Not authorized; trying again", 2)
    unknown_authority.wait_for("is not trusted, see `host` and `ca_file`")
    for mismatch in home.bridge(paho, port=port), home.bridge(paho, tls=True):
        mismatch.wait_for("ends the login, see `port` and `tls`")
    home.wait_until_topics_equal_keys()
    home.assert_no_message_circles()


def test_the_rights_and_the_shell_script_of_the_manual(home_with_rights):
    home = home_with_rights
    home.broker.start()
    home.bridge()
    home.wait_for_topics({"raftpi-cluster/health": b"ok"})
    home.wait_until_topics_equal_keys()
    [script] = blocks("docs/MQTT.md", "sh", "mosquitto_pub")
    script = script.replace("homeassistant.local", f"127.0.0.1 -p {home.broker.port}")
    shell = home.start("env", f"PASSWORD={PASSWORD}", "sh", "-ec", script)
    assert shell.process.wait() == 0
    assert shell.output() == "on\n"
    assert home.keys() == {b"home/light": b"on"}
