"""`python3 -m firmware`, against real members."""

import io
import json
import os
import pty
import subprocess
import sys

import pytest

from firmware import status
from firmware.command import CONFIG_VARIABLE, main
from firmware.device import settings
from raftpi.health import status_led
from tests.firmware.served_members import IDS, served_members

NEW = ["--ssid", "home", "--country", "de", "192.168.1.201", "192.168.1.202", "192.168.1.203"]


@pytest.fixture
def run(capsysbinary, monkeypatch, tmp_path):
    """Runs the command in an empty directory, and returns its exit code, output and errors."""
    monkeypatch.chdir(tmp_path)

    def run(*words, stdin=b""):
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(stdin)))
        code = main(words)
        out, err = capsysbinary.readouterr()
        return code, os.fsdecode(out), err.decode()

    return run


@pytest.fixture
def members(tmp_path):
    with served_members(tmp_path / "pico-cluster") as members:
        yield members


def device(member=1):
    return settings.load(f"pico-cluster/device-{member}/settings.json")


def test_setup_twice(run):
    code, out, _ = run("setup", *NEW, "--pins", "2,3,4", stdin=b"\xef\xbb\xbf secret 1\r\n")
    first = device()
    assert (code, first.wifi.password, first.wifi.country) == (0, " secret 1", "DE")
    assert "dist/firmware/main.py pico-cluster/device-3/settings.json : + reset\n" in out
    assert "secret" not in out
    assert run("setup", "--common-anode")[0] == 0
    assert (device().wifi, device().led.common_anode) == (first.wifi, True)
    assert run("setup", stdin=b"secret 2\n")[1].startswith("Kept the id and the keys")
    assert (device().wifi.password, device().member_key) == ("secret 2", first.member_key)
    assert device().led == settings.Led(pins=[2, 3, 4], common_anode=True)
    assert run("setup", "--open")[0] == 0
    assert device().wifi.password == ""


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        (["setup", *NEW], "add --open"),
        (["setup", *NEW[2:]], "needs --ssid"),
        (["setup", *NEW, "--password", "secret 1"], "unknown option --password"),
        (["setup", *NEW, "--open", "--pins", "red"], "--pins must be like"),
        (["get", "k"], "there is no pico-cluster"),
        (["get", "k", "--timeout", "0"], "above 0"),
        (["cas", "k", "v"], "KEY OLD NEW"),
        ([], "a command is missing"),
    ],
)
def test_a_mistake_is_named(run, tmp_path, words, cause):
    code, out, err = run(*words)
    assert (code, out, list(tmp_path.iterdir())) == (2, "", [])
    assert cause in err


@pytest.mark.slow
def test_setup_asks_a_terminal_for_the_password_and_needs_no_package(request, tmp_path):
    terminal, other_end = pty.openpty()
    words = [sys.executable, "-S", "-m", "firmware", "setup", "--dir", tmp_path, *NEW]
    with subprocess.Popen(
        words,
        cwd=request.config.rootpath,
        stdin=other_end,
        stderr=subprocess.PIPE,
        start_new_session=True,
    ) as process:
        prompt = process.stderr.read(len("Wi-Fi password: "))
        os.write(terminal, b"secret 1\n")
        process.communicate()
    os.close(terminal)
    os.close(other_end)
    assert (prompt, process.returncode) == (b"Wi-Fi password: ", 0)
    assert settings.load(f"{tmp_path}/device-1/settings.json").wifi.password == "secret 1"


@pytest.mark.usefixtures("members")
def test_keys_and_values(run):
    assert run("get", "k") == (1, "", "raftpi: no such key: k\n")
    assert run("put", "k", "-5C")[1].startswith("committed at index ")
    assert run("get", "k", "--timeout", "1min") == (0, "-5C", "")
    assert run("cas", "k", "x", "y") == (1, "", "raftpi: k not changed: it has another value\n")
    assert run("cas", "k", "--absent", "y") == (1, "", "raftpi: k not changed: it exists\n")
    assert run("cas", "l", "", "y") == (1, "", "raftpi: l not changed: it does not exist\n")
    assert run("cas", "k", "-5C", "")[0] == 0
    written = json.loads(run("--json", "put", "l", "-", stdin=b"\xff\n")[1])
    assert json.loads(run("get", "l", "--json")[1]) == {
        "key": "l",
        "value": None,
        "value_base64": "/wo=",
        "revision": written["revision"],
    }
    assert run("list") == (0, "k\t\nl\t\\xff\\n\n", "")
    assert json.loads(run("list", "l", "--keys-only", "--json")[1]) == {
        "entries": [{"key": "l", "revision": written["revision"]}]
    }
    assert json.loads(run("delete", "k", "--json")[1])["deleted"] is True
    assert run("delete", "k") == (1, "", "raftpi: no such key: k\n")
    code, out, _ = run("put", "k", "-", "--json", stdin=bytes(1000))
    assert (code, json.loads(out)["error"]) == (1, "refused")


def test_the_option_comes_before_the_variable_and_that_before_the_default(
    run, members, monkeypatch, tmp_path
):
    (tmp_path / "cut.json").write_text("{")
    monkeypatch.setenv(CONFIG_VARIABLE, "cut.json")
    assert run("list") == (10, "", "raftpi: cut.json: the file is cut short; copy it again\n")
    assert run("list", "--config", str(members.directory))[0] == 0
    assert run("--config", "pico-cluster/client.json", "list")[0] == 0


def test_the_status_of_a_healthy_cluster(run, members):
    leader = members.leader()
    code, out, err = run("status", "--timeout", "60")
    head, *rows = [line.split() for line in out.splitlines()]
    row = dict(zip(head, rows[leader - 1], strict=True))
    assert (code, err, len(rows)) == (0, "", 3)
    assert [row[name] for name in ("LED", "ROLE", "DOUBT", "KEYS")] == [
        "blue",
        "leader",
        "no",
        "0/48",
    ]
    document = json.loads(run("status", "--json", "--timeout", "60")[1])
    assert document["members"][leader - 1]["role"] == "leader"


def test_the_status_without_any_answer(run, members):
    members.stop(*IDS)
    code, out, err = run("status", "--timeout", "20ms")
    assert (code, out.count("no answer")) == (4, 3)
    assert "no answer from members 1, 2, 3: off" in err


def problems(members):
    with members.lock:
        found = [members.members[n].status() if n in members.members else None for n in IDS]
    return " / ".join(status.problems(found))


def test_the_status_says_what_is_wrong(tmp_path):
    with served_members(tmp_path, ids=(1, 2)) as members:
        assert "no answer from member 3" in problems(members)
        assert "all 3 members must be on" in problems(members)
        members.start(3)
        members.run_until(lambda: not problems(members))
        members.run_until(
            lambda: all(one.status().commit_index for one in members.members.values())
        )
        with members.lock:
            wiped = members.leader() % 3 + 1
            members.start(wiped, wiped=True)
            members.run_until(lambda: f"until it is cleared: member {wiped}" in problems(members))
        members.run_until(lambda: not problems(members))
        members.stop(1, 2)
        members.run_until(lambda: "needs 2 members with a vote, but 1" in problems(members))
        members.start(1, 2, wiped=True)
        members.run_until(lambda: "too many are in doubt: members 1, 2" in problems(members))


def test_the_colours_are_those_of_boards():
    for name, text in status.LED_TEXTS.items():
        led = getattr(status_led, name)
        assert text == f"{led.color.value}, {led.pattern.value}".removesuffix(", steady")
