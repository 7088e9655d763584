"""The parts of the MQTT bridge that need no broker."""

import json
import re
import subprocess
import sys
import tomllib

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from examples.mqtt.bridge import Settings, describe, key_of, topic_of
from tests.mqtt.programs import BRIDGE, ENVIRONMENT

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
    topics = dict(describe(Settings(host="broker", prefix="home/"), "degraded", roles))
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


def test_a_misspelled_setting_ends_the_program_with_one_line(tmp_path):
    path = tmp_path / "settings.toml"
    path.write_text('host = "127.0.0.1"\nprefix = "home/"\npasword = "secret"')
    words = [sys.executable, BRIDGE, path]
    done = subprocess.run(words, env=ENVIRONMENT, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    [line] = done.stderr.splitlines()
    assert "pasword" in line
    assert "secret" not in line
