"""Boards as probe.yml and describe.yml report them."""

import base64
import json

from installer.facts.board import from_result
from installer.facts.state import from_description

NOW_S = 1_800_000_000
RELEASE = "0.11.0-aaaa"
LAPTOP = {"name": "laptop", "role": "admin", "public": "first"}
RUNNING = {"UnitFileState": "enabled", "ActiveState": "active"}


def probe_result(host, locks="", **facts):
    usual = {"user": "anna", "hostname": "raspberrypi", "boot_id": host, "system": "Debian"}
    facts = usual | {"python": "3.11", "time_s": NOW_S, "unresolved": "", "gpio": "yes"} | facts
    login = {"rc": 0, "stdout": "".join(f"{name}={value}\r\n" for name, value in facts.items())}
    names = {"name": host.partition(".")[0], "host": host, "address": host, "aliases": [host[2:3]]}
    return names | {"user": "", "key_file": "", "login": login, "sudo": {"rc": 0, "stdout": locks}}


def board(host, locks="", **facts):
    return from_result(probe_result(host, locks, **facts))


def state(number, *, is_new=False, clients=(LAPTOP,), record=None, texts=(), wanted=(), **survey):
    """Return a board of a cluster of three, which pi1 leads, or one with a new SD card."""
    members = _members()
    nodes = [one | {"public": f"node{one['id']}"} for one in members]
    installed = {
        "current": RELEASE,
        "has_data": True,
        "node_key": f"node{number}",
        "settings": {"node": {"id": number}, "cluster": {"timing": "wifi"}, "member": members},
        "trusted": {"node": nodes, "client": [{"name": "pi1", "public": "own"}, *clients]},
    }
    new = {"current": "", "has_data": False, "node_key": "", "settings": {}, "trusted": None}
    both = {
        "entries": {},
        "paths": {},
        "people": [],
        "removed": [],
        "heard_removals": [],
        "has_old_keys": False,
        "rights": {"is_by_hand": False, "clients": [], "tokens": []},
        "units": {"raftpi-led.service": RUNNING, "raftpi-web.service": RUNNING},
    }
    record = {"settings": {}, "removed": []} | (record or {})
    files = {} if is_new else {"status": status(), "inventory.json": json.dumps(record)}
    usual = {"id": number, "name": f"pi{number}", "release": RELEASE, "settings": {}}
    usual["is_insecure"] = False
    description = {
        "card": {},
        "survey": both | (new if is_new else installed) | survey,
        "texts": [
            f"{k}={base64.b64encode(v.encode()).decode()}" for k, v in (files | dict(texts)).items()
        ],
        "wanted": usual | {"clients": [LAPTOP], "tokens": [], "tokens_path": ""} | dict(wanted),
    }
    facts = {} if is_new else {"installed": "yes"}
    return from_description(board(f"pi{number}.local", **facts), description)


def three(**changes):
    return [state(number, **changes) for number in (1, 2, 3)]


def _members():
    return [{"id": n, "name": f"pi{n}", "peer": f"tcp://pi{n}.local:7101"} for n in (1, 2, 3)]


def status():
    """Return the output of `raftpi status --json` for three healthy boards."""
    usual = {"online": True, "condition": "running", "leader": 1, "standing": "voter"}
    usual |= {"level": 3, "known_level": 3}
    first, *others = (one | usual | {"heard_us_ago": 0} for one in _members())
    times = {"quorum_silence_us": 0, "election_max_us": 1, "commit_index": 1, "term": 1}
    return json.dumps({"nodes": [first | times | {"role": "leader", "peers": others}, *others]})
