"""Uses of the command that the manual shows, beyond those of the program of the release."""

import gzip
import hashlib
import json
from pathlib import Path

import pytest

from raftpi.client import Client, DeletePrefix, Put
from tests.integration.compatibility.user import (
    as_json,
    command,
    has,
    nodes,
    running,
    soon,
    text_of,
)
from tests.support.calendars import just_due

pytestmark = [pytest.mark.slow, pytest.mark.alone, pytest.mark.usefixtures("shared_cluster")]


def texts(client: Client, prefix: str) -> dict[str, str]:
    return {entry.key_text.removeprefix(prefix): entry.text for entry in client.list(prefix)}


def test_keys_are_listed_in_each_way(client: Client) -> None:
    client.transaction([Put("list/a", "1"), Put("list/b", "2")])
    endpoints = ",".join(node["client"] for node in nodes())
    assert command("get", "--prefix", "list/", "--endpoints", endpoints) == "list/a\t1\nlist/b\t2"
    assert (
        command("list", "list/", "--keys-only", "--config", nodes()[0]["config"])
        == "list/a\nlist/b"
    )


def test_a_transaction_has_every_kind_of_condition_and_operation(client: Client) -> None:
    revision = client.transaction([Put("txn/a", "1"), Put("txn/old/1", "2")])
    with client.lock("txn", 60) as lock:
        conditions = [
            {"key": "txn/a", "revision": revision},
            {"key": "txn/b", "value": None},
            {"lock": "txn", "token": lock.token},
        ]
        operations = [
            {"op": "set", "key": "txn/b", "value_base64": "Mw=="},
            {"op": "del", "key": "txn/a"},
            {"op": "del", "prefix": "txn/old/"},
        ]
        given = json.dumps({"conditions": conditions, "operations": operations, "ttl_s": 600})
        has(as_json("txn", given=given), outcome="committed", count=3, ttl_s=600)
    assert texts(client, "txn/") == {"b": "3"}


@pytest.mark.soak
def test_a_watch_prints_each_kind_of_change_and_runs_a_program(client: Client) -> None:
    first = client.put("watch/a", "0")
    script = 'echo "$RAFTPI_CHANGE $RAFTPI_CHANGED_KEY $RAFTPI_CHANGED_REVISION"; cat'
    with (
        running("watch", "watch/", "--after", 0) as line,
        running("watch", "watch/", "--after", first, "--exec", script) as executed,
    ):
        assert (line().split("\t")[1], line()) == ("reset", f"{first}\tput\twatch/a\t0")
        revision = client.put("watch/b", "1", ttl_s=2)
        assert executed() == f"put watch/b {revision}"
        has(json.loads(executed()), key="watch/b", value="1")
        assert [line().split("\t")[1] for _ in range(2)] == ["put", "expire"]
        client.delete("watch/a")
        assert line().split("\t")[1:3] == ["delete", "watch/a"]


def test_a_followed_file_loses_an_edit_only_on_request(client: Client, tmp_path: Path) -> None:
    left, undone = tmp_path / "left", tmp_path / "undone"
    client.put("file", "1")
    with (
        running("watch", "file", "--file", left),
        running("watch", "file", "--file", undone, "--undo-edits"),
    ):
        soon(lambda: [left.read_text(), undone.read_text()], ["1", "1"])
        for file in (left, undone):
            file.write_text("edited")
        soon(undone.read_text, "1")
        assert left.read_text() == "edited"


def test_a_program_under_a_lock_gets_the_token_and_gives_its_exit_code(client: Client) -> None:
    with client.lock("pump", 60) as lock:
        command("lock", "--wait", "0", "pump", "true", code=4)
    token = command("lock", "pump", "sh", "-c", "echo $RAFTPI_LOCK_TOKEN; exit 7", code=7)
    assert int(token) > lock.token
    command("lock", "pump", "no-such-program", code=127)
    command("locks", "--free", "pump", code=1)


def test_a_job_is_repeated_until_it_succeeds_and_can_be_stopped() -> None:
    once = ("once", "--calendar", just_due(), "job", "sh", "-c")
    assert command(*once, "echo ran; exit 7", code=7) == "ran"
    assert [command(*once, "echo ran") for _ in range(2)] == ["ran", ""]
    command("once", "--calendar", "no time", "other", "true", code=2)
    command("one-board", "stop", "job")
    soon(lambda: as_json("status", code=None).get("stopped"), ["job"])
    command("one-board", "move", "job", "pi2", code=1)
    command("one-board", "start", "job")


@pytest.mark.parametrize(
    ("options", "given", "key", "text"),
    [
        (["--object"], '{"object": [1]}', "object", "[1]"),
        (
            [],
            '{"header": {}, "kvs": [{"key": "ZXRjZA==", "mod_revision": 2, "value": "YQ=="}]}',
            "etcd",
            "a",
        ),
        ([], '[{"key": "consul", "flags": 0, "value": "Yg=="}]', "consul", "b"),
    ],
    ids=["object", "etcd", "consul"],
)
def test_the_json_of_other_tools_is_imported(
    client: Client, options: list[str], given: str, key: str, text: str
) -> None:
    command("import", "-", *options, given=given)
    assert client.get(key).text == text


def test_a_backup_ends_with_the_number_of_its_keys_and_a_checksum(client: Client) -> None:
    client.put("summed", "1")
    for text in (command("backup", "-"), text_of("GET", "/v1/backup").strip()):
        *lines, last = text.split("\n")
        has(json.loads(lines[0]), format="raftpi backup")
        checksum = hashlib.sha256("".join(f"{line}\n" for line in lines).encode()).hexdigest()
        has(json.loads(last), keys=len(lines) - 1, sha256=checksum)
        assert "summed" in [json.loads(line)["key"] for line in lines[1:]]


def test_parts_of_a_backup_are_restored_or_salvaged(client: Client, tmp_path: Path) -> None:
    file, saved = tmp_path / "keys.jsonl.gz", {"x/1": "1", "x/2": "2", "y/1": "3", "z/1": "4"}
    client.transaction([Put(f"part/{key}", value) for key, value in saved.items()])
    command("backup", file)
    text = gzip.decompress(file.read_bytes()).decode()
    changes = [Put("part/x/1", "wrong"), Put("part/x/3", "new"), Put("part/z/1", "newer")]
    client.transaction([*changes, DeletePrefix("part/y/")])

    done = as_json("restore", file, "--prefix", "part/x/", "--prefix", "part/y/")
    has(done, written=2, deleted=0, unchanged=1)
    assert texts(client, "part/") == saved | {"x/3": "new", "z/1": "newer"}
    command("restore", "-", "--prefix", "part/", "--delete", given=text)
    assert texts(client, "part/") == saved

    client.delete_prefix("part/")
    damaged = text.replace('"part/z/1"', "?")
    command("import", "-", given=damaged, code=None)
    assert texts(client, "part/") == {}
    command("import", "-", "--skip-damaged", given=damaged)
    assert texts(client, "part/") == {"x/1": "1", "x/2": "2", "y/1": "3"}
