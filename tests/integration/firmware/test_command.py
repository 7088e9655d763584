"""`python3 -m firmware`, against real members."""

import io
import json
import os
import pty
import subprocess
import sys
from binascii import crc32

import pytest

from firmware import status
from firmware.command import CONFIG_VARIABLE, main
from firmware.device import settings
from raftpi.health import status_led
from tests.integration.firmware.served_members import IDS, served_members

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
    assert run("setup", "--ssid", "home", stdin=b"secret 2\n")[1].startswith(
        "Kept the id and the keys"
    )
    assert (device().wifi.password, device().member_key) == ("secret 2", first.member_key)
    assert device().led == settings.Led(pins=[2, 3, 4], common_anode=True)
    assert run("setup", "--open")[0] == 0
    assert device().wifi.password == ""


def test_a_second_setup_names_what_it_changes(run):
    run("setup", *NEW, stdin=b"secret 1")
    out = run("setup", "--ssid", "attic", "--country", "us", stdin=b"secret 2")[1]
    assert out.splitlines()[1:5] == [
        'Changed ssid: "home" -> "attic"',
        "Changed password",
        'Changed country: "DE" -> "US"',
        "ALL devices need the new settings.",
    ]
    assert "secret" not in out
    assert "No setting has changed" in run("setup", "--ssid", "attic")[1]


def test_setup_refuses_the_addresses_in_another_order(run):
    run("setup", *NEW, "--open")
    before = device()
    code, _, err = run("setup", *reversed(NEW[4:]))
    assert (code, device()) == (1, before)
    assert "another order" in err


def test_only_an_ssid_makes_setup_read_a_password_and_a_new_one_needs_it(run):
    run("setup", *NEW, "--open")
    code, _, err = run("setup", "--ssid", "secured")
    assert (code, device().wifi.ssid) == (2, "home")
    assert "add --open" in err
    assert run("setup", "--country", "US", stdin=b"not read")[0] == 0
    assert sys.stdin.read() == "not read"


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


def test_json_that_is_no_object_is_not_called_cut_short(run, tmp_path):
    (tmp_path / "client.json").write_text("[]")
    code, _, err = run("list", "--config", "client.json")
    assert code == 10
    assert "not the object that setup writes" in err


def test_members_in_another_order_are_named_and_still_serve(run, members):
    path = members.directory / "client.json"
    document = json.loads(path.read_text())
    document["members"].append(document["members"].pop(0))
    path.write_text(json.dumps(document))
    assert run("put", "k", "v", "--timeout", "60")[0] == 0
    code, out, err = run("status", "--timeout", "60")
    assert (code, [line.split()[0] for line in out.splitlines()[1:]]) == (0, ["2", "3", "1"])
    assert "member 2 answers where client.json expects member 1" in err


def test_dump_prints_the_snapshot_and_later_entries_as_list_does(run, members):
    with members.lock:
        for number in range(30):
            members.write_as_others(1, b"%32d" % number)
    run("delete", f"{0:32}")
    run("put", "last", "-", stdin=b"\xff")
    listed, as_json = run("list")[1], run("list", "--json")[1]
    leader = members.leader()
    last = members.members[leader].status()
    members.stop(*IDS)
    path = f"pico-cluster/flash-{leader}/raft.log"
    code, out, err = run("dump", path)
    assert (code, out, out.count("\n")) == (0, listed, 30)
    assert 0 < last.snapshot_index < last.commit_index
    assert f"term {last.term}, index {last.commit_index}." in err
    assert "never have been confirmed" in err
    assert run("dump", path, "--json")[1] == as_json


WRITE_LOG = """
import sys
from firmware.device import log_file, messages, protocol, settings
from raftpi.raft.log import LogEntry
own = settings.load(sys.argv[1] + "/pico-cluster/device-2/settings.json")
file = log_file.LogFile(sys.argv[1], own, messages.Codec(own))
blank = file.blank(in_doubt=False)
file.replace(blank)
put = protocol.Command(operation=protocol.PUT, key=b"k", value=b"v", client=b"client 1", sequence=1)
file.append(blank.hard_state, [LogEntry(index=2, term=1, command=protocol.encode_command(put))])
"""


@pytest.mark.slow
def test_dump_reads_a_file_that_micropython_wrote(run, micropython, built, tmp_path):
    run("setup", *NEW, "--open")
    subprocess.run([micropython, "-c", WRITE_LOG, tmp_path], cwd=built / "lib", check=True)
    code, out, err = run("dump", "raft.log")
    assert (code, out) == (0, "k\tv\n")
    assert f"member 2 of cluster {device().cluster.hex()}" in err


def test_dump_names_a_damaged_or_foreign_file_and_leaves_it(run, members, tmp_path):
    leader = members.leader()
    members.stop(*IDS)
    good = (members.directory / f"flash-{leader}/raft.log").read_bytes()
    header = b"RPML\x02" + good[5:15]
    path = tmp_path / "raft.log"
    for data, expected, cause in [
        (good[:-1], 12, "damaged"),
        (good[:9], 12, "damaged"),
        (good[:6] + b"\0" + good[7:], 12, "damaged"),
        (header + crc32(header).to_bytes(4, "little") + good[19:], 1, "another format"),
        (b"{}", 1, "not the raft.log"),
    ]:
        path.write_bytes(data)
        code, out, err = run("dump", "raft.log")
        assert (code, out, path.read_bytes()) == (expected, "", data)
        assert cause in err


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
        assert "firmware dump" in problems(members)


def test_the_colours_are_those_of_boards():
    for name, text in status.LED_TEXTS.items():
        led = getattr(status_led, name)
        assert text == f"{led.color.value}, {led.pattern.value}".removesuffix(", steady")
