"""The parts of the MQTT bridge that need no broker."""

import asyncio
import json
import random
import re
import subprocess
import sys
import tomllib

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from examples.mqtt.bridge import (
    Backlog,
    Broker,
    Refusal,
    Settings,
    describe,
    key_of,
    read_settings,
    topic_of,
)
from tests.integration.mqtt.programs import BRIDGE, ENVIRONMENT

SETTINGS = BRIDGE.with_name("raftpi-mqtt.toml")


@pytest.mark.parametrize(
    ("key", "topic"),
    [
        ("home/Küche 1".encode(), "raftpi/home/Küche 1"),
        (b"a+b/#/5%", "raftpi/a%2Bb/%23/5%25"),
        (b"\0\n\x7f\xc2\x80\xff\xef\xbf\xbf", "raftpi/%00%0A%7F%C2%80%FF%EF%BF%BF"),
        (b"$SYS//", "raftpi/$SYS//"),
        (b"set", "raftpi/%73et"),
        (b"set/reset/set", "raftpi/set/reset/%73et"),
        (b"/" * 102, "raftpi/" + "/" * 100 + "%2F%2F"),
    ],
)
def test_the_topic_of_a_key(key, topic):
    assert topic_of("raftpi", key) == topic
    assert key_of("raftpi", topic) == key


@settings(derandomize=True, max_examples=200)
@given(st.lists(st.sampled_from([b"/", b"set", b"%", b"73", b"/" * 99]) | st.binary(max_size=4)))
def test_every_key_has_a_topic_of_its_own_that_is_no_command(parts):
    key = b"".join(parts)
    topic = topic_of("raftpi", key)
    assert key_of("raftpi", topic) == key
    assert not topic.endswith("/set")
    assert not re.search(rb"[+#\0-\x1f]", topic.encode())
    assert topic.count("/") < 200


def test_every_entity_has_its_own_id_and_a_state():
    roles = {"pi.1": "leader", "pi_1": "offline"}
    topics = dict(describe(Settings(host="broker", prefix="home/"), {"state": "down"}, roles))
    # Home Assistant ignores other topics: TOPIC_MATCHER in its mqtt/discovery.py.
    pattern = r"homeassistant/\w+/raftpi/[a-zA-Z0-9_-]+/config"
    entities = [json.loads(text) for topic, text in topics.items() if re.fullmatch(pattern, topic)]
    assert len({entity["unique_id"] for entity in entities}) == 4
    assert {
        entity["name"]: (topics[entity["state_topic"]], entity.get("availability_topic"))
        for entity in entities
    } == {
        "Health": ("degraded", "raftpi-cluster/status"),
        "pi.1 role": ("leader", "raftpi-cluster/status"),
        "pi_1 role": ("offline", "raftpi-cluster/status"),
        "Online": ("online", None),
    }


def test_the_bridge_is_not_online_before_it_has_a_verdict():
    topics = dict(describe(Settings(host="broker", prefix="home/"), None, {"pi1": "leader"}))
    states = [topic for topic in topics if topic.startswith("raftpi-cluster/")]
    assert states == ["raftpi-cluster/prefix", "raftpi-cluster/role/pi1"]


def test_the_comments_of_the_settings_file_show_the_defaults():
    text = SETTINGS.read_text()
    shown = tomllib.loads(re.sub(r"(?m)^# (\w+ = )", r"\1", text))
    assert shown.keys() == Settings.__annotations__.keys()
    assert Settings(**shown) == Settings(**tomllib.loads(text), port=1883)


@pytest.mark.parametrize(
    "wrong",
    [{"prefix": ""}, {"prefix": "home"}, {"topic": "a/#"}, {"password": 1234}, {"port": -1}],
    ids=str,
)
def test_a_wrong_setting_is_named(wrong):
    with pytest.raises((TypeError, ValueError), match=next(iter(wrong))):
        Settings(**{"host": "broker", "prefix": "home/"} | wrong)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_settings_that_were_saved_on_windows(tmp_path, encoding):
    path, text = tmp_path / "settings.toml", 'host = "broker"\r\nprefix = "Küche/"\r\n'
    path.write_text("\ufeff" + text, encoding)
    assert read_settings(path) == Settings(host="broker", prefix="Küche/")
    path.write_text(text, "cp1252")
    with pytest.raises(ValueError, match="save the file as UTF-8"):
        read_settings(path)


@pytest.mark.parametrize("path", [BRIDGE.with_name("missing.pem"), BRIDGE.parent, SETTINGS])
def test_a_ca_file_that_cannot_be_used_is_named(path):
    async def connect():
        await Broker(Settings(host="127.0.0.1", prefix="home/", ca_file=str(path))).connect()

    with pytest.raises(OSError, match="^" + re.escape(f"cannot use ca_file {path}: ")):
        asyncio.run(connect())


def test_the_answer_of_mosquitto_to_a_large_value_does_not_end_the_connection():
    async def serve(reader, writer):
        await reader.readuntil(b"client id")
        writer.write(bytes.fromhex("2003 000000"))  # CONNACK
        await reader.readuntil(b"second")
        writer.write(bytes.fromhex("4003 0001 95  4003 0002 87"))  # two PUBACK
        await reader.read()
        writer.close()

    async def publish():
        async with asyncio.timeout(30), await asyncio.start_server(serve, "127.0.0.1", 0) as server:
            host, port = server.sockets[0].getsockname()
            broker = Broker(Settings(host=host, port=port, prefix="home/"), "client id")
            await broker.connect()
            await broker.retain("a", b"first")
            await broker.retain("b", b"second")
            answers = [await broker.receive(), await broker.receive()]
            broker.close()
            await asyncio.wait(asyncio.all_tasks() - {asyncio.current_task()})
            broker.paho.loop_stop()
            broker.paho._reset_sockets()  # else they are left to the garbage collector
            return answers

    assert asyncio.run(publish()) == [Refusal("a", b"first", 0x95), Refusal("b", b"second", 0x87)]


def test_a_set_replaces_only_the_one_directly_before_it():
    backlog = Backlog()
    sent = [(b"valve", b"40"), (b"valve", b"50"), (b"pump", b"on"), (b"valve", b"60")]
    for message in sent:
        backlog.add(*message)
    assert list(backlog.messages) == sent[1:]


@pytest.mark.parametrize("writes_per_message", [0.9, 0.1, 0.01])
def test_both_relays_of_a_blind_are_never_on_however_slow_the_writes_are(writes_per_message):
    chance, backlog, sent, stored = random.Random(1), Backlog(), {}, {}
    for _ in range(20_000):
        key, other = chance.sample([b"up", b"down"], 2)
        sent[key] = b"off" if sent.get(other) == b"on" else chance.choice([b"on", b"off"])
        backlog.add(key, sent[key])
        if chance.random() < writes_per_message:
            stored.update([backlog.take()])
        assert stored != {b"up": b"on", b"down": b"on"}
        assert len(backlog.messages) <= 202
    assert stored | dict(backlog.messages) == sent


def test_a_misspelled_setting_ends_the_program_with_one_line(tmp_path):
    path = tmp_path / "settings.toml"
    path.write_text('host = "127.0.0.1"\nprefix = "home/"\npasword = "secret"')
    words = [sys.executable, BRIDGE, path]
    done = subprocess.run(words, env=ENVIRONMENT, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    [line] = done.stderr.splitlines()
    assert "pasword" in line
    assert "secret" not in line
