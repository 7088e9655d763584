"""The commands `put`, `get`, `delete`, `list`, `cas` and `txn`: output and exit codes."""

import io
import json
import sys

import pytest

from raftpi.cli.main import main
from raftpi.client import Entry, TimeToLive
from raftpi.command import Put
from raftpi.coordination import Changed, ConditionFailed, NoLease, Transaction
from raftpi.errors import Refused, Timeout, Unavailable
from tests.support.fake_client import FakeClient
from tests.unit.cli.conftest import Run


def test_put_prints_the_log_index(client: FakeClient, run: Run) -> None:
    assert run("put", "temperature", "72.5") == (0, "committed at index 48 (2/3 acks)\n", "")
    assert client.items[b"temperature"].value == b"72.5"
    assert client.endpoints == ("tcp://127.0.0.1:7201", "tcp://127.0.0.1:7202")
    assert client.is_closed


@pytest.mark.parametrize(
    ("found", "printed"),
    [
        (TimeToLive(ttl_s=31_536_000, left_s=31_535_999.5), (0, "31535999.500\n")),
        (TimeToLive(ttl_s=30, left_s=0, lease=7), (0, "0.000\n")),
        (TimeToLive(ttl_s=None, left_s=None), (0, "lasting\n")),
        (None, (1, "")),
    ],
)
def test_ttl_tells_expiring_lasting_and_missing_keys_apart(client, run, found, printed) -> None:
    client.ttl = {b"-5C": found}.__getitem__
    code, out, err = run("ttl", "-5C")
    assert (code, out) == printed
    assert ("no such key" in err) == (found is None)
    code, out, _ = run("ttl", "-5C", "--json")
    times = {"ttl_s": found and found.ttl_s, "left_s": found and found.left_s}
    times["lease"] = found and found.lease
    assert (code, json.loads(out)) == (printed[0], {"key": "-5C", "exists": bool(found), **times})


def test_put_as_json(client: FakeClient, run: Run) -> None:
    code, out, _ = run("put", "temperature", "72.5", "--json")
    assert code == 0
    assert json.loads(out) == {
        "outcome": "committed",
        "key": "temperature",
        "revision": 48,
        "index": 48,
        "acks": 2,
        "voters": 3,
    }


def test_a_value_may_come_from_standard_input_byte_for_byte(
    client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"\x00\xff\n")))
    assert run("put", "photo", "-")[0] == 0
    assert client.items[b"photo"].value == b"\x00\xff\n"


def test_get_prints_the_bytes_and_nothing_else(
    client: FakeClient, capsysbinary: pytest.CaptureFixture[bytes]
) -> None:
    client.items[b"photo"] = Entry(key=b"photo", value=b"\x00\xff\n", revision=48)
    assert main(["get", "photo"]) == 0
    assert capsysbinary.readouterr().out == b"\x00\xff\n"


def test_get_as_json_names_the_revision(client: FakeClient, run: Run) -> None:
    run("put", "k", "v")
    code, out, _ = run("get", "k", "--json")
    assert code == 0
    assert json.loads(out) == {"key": "k", "value": "v", "revision": 48}


@pytest.mark.parametrize("command", ["get", "delete"])
def test_a_prefix_without_its_option_is_explained(client, run, command):
    run("put", "room/attic", "19")
    text = "raftpi: no such key: room/ (for all keys that start with it, add --prefix)\n"
    assert run(command, "room/") == (1, "", text)


def test_a_missing_key_ends_with_1(client: FakeClient, run: Run) -> None:
    assert run("get", "k") == (1, "", "raftpi: no such key: k\n")
    assert run("delete", "k") == (1, "", "raftpi: no such key: k\n")
    code, out, _ = run("get", "k", "--json")
    assert code == 1
    assert json.loads(out) == {"key": "k", "value": None, "revision": None}
    code, out, _ = run("delete", "k", "--json")
    assert code == 1
    assert json.loads(out)["deleted"] is False


def test_delete_prints_the_log_index(client: FakeClient, run: Run) -> None:
    run("put", "k", "v")
    assert run("delete", "k") == (0, "committed at index 49 (2/3 acks)\n", "")
    assert client.items == {}


def test_list_prints_one_line_for_each_key(client: FakeClient, run: Run) -> None:
    for key, value in (("room/b", "two\nlines"), ("room/a", "1"), ("other", "x")):
        run("put", key, value)
    assert run("list", "room/") == (0, "room/a\t1\nroom/b\ttwo\\nlines\n", "")
    assert run("list", "none/") == (0, "", "")
    assert len(run("list")[1].splitlines()) == 3
    code, out, _ = run("list", "room/", "--json")
    assert code == 0
    assert json.loads(out)["entries"][0] == {"key": "room/a", "value": "1", "revision": 49}


def test_keys_may_be_listed_without_their_values(client: FakeClient, run: Run) -> None:
    run("put", "a", "1")
    assert run("list", "--keys-only") == run("get", "", "--prefix", "--keys-only") == (0, "a\n", "")
    out = '{"entries": [{"key": "a", "revision": 48}]}\n'
    assert run("list", "--keys-only", "--json") == (0, out, "")
    assert run("get", "a", "--keys-only") == (2, "", "raftpi: --keys-only needs --prefix\n")


def test_a_long_ttl_is_printed_in_full(client: FakeClient, run: Run) -> None:
    client.result = Changed(revision=48, count=1, ttl_ms=30 * 86_400_000)
    assert "deleted after 2592000 s," in run("put", "sensor", "21.5", "--ttl", "30d")[1]


def test_put_with_a_ttl_prints_the_time_that_the_cluster_has_chosen(
    client: FakeClient, run: Run
) -> None:
    client.result = Changed(revision=48, count=1, ttl_ms=1500)
    assert run("put", "sensor", "21.5", "--ttl", "500ms") == (
        0,
        "committed at index 48; deleted after 1.5 s, unless it is written again\n",
        "",
    )
    put = Put(key=b"sensor", value=b"21.5")
    assert client.transactions == [Transaction(operations=(put,), ttl_ms=500)]
    code, out, _ = run("put", "sensor", "21.5", "--ttl", "1", "--json")
    document = json.loads(out)
    assert (code, document["revision"], document["ttl_s"]) == (0, 48, 1.5)


def test_delete_prefix(client: FakeClient, run: Run) -> None:
    for key in ("room/a", "room/b", "other"):
        run("put", key, "1")
    assert run("delete", "--prefix", "room/") == (0, "2 keys deleted\n", "")
    assert list(client.items) == [b"other"]
    code, out, err = run("delete", "--prefix", "room/", "--json")
    assert (code, json.loads(out)) == (1, {"prefix": "room/", "deleted": 0})
    assert err == "raftpi: no key starts with room/\n"
    assert run("del", "--prefix", "")[0] == run("del", "other", "--allow-empty")[0] == 2
    assert list(client.items) == [b"other"]
    assert run("del", "--prefix", "", "--allow-empty") == (0, "1 key deleted\n", "")


def transact(document: str, monkeypatch: pytest.MonkeyPatch, run: Run) -> tuple[int, str, str]:
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(document.encode())))
    return run("txn")


def test_txn_runs_the_transaction_on_standard_input(
    client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    document = json.dumps(
        {
            "conditions": [{"key": "a", "value": None}],
            "operations": [{"op": "set", "key": "a", "value": "1"}],
        }
    )
    client.result = Changed(revision=48, count=1)
    done = transact(document, monkeypatch, run)
    assert done == (0, "committed at index 48; 1 key changed\n", "")
    [transaction] = client.transactions
    assert transaction.operations == (Put(key=b"a", value=b"1"),)
    client.result = ConditionFailed(position=0)
    done = transact(document, monkeypatch, run)
    assert done == (1, "", "raftpi: nothing changed: conditions[0] does not hold\n")
    client.result = NoLease()
    code, _, err = transact('{"lease": 7}', monkeypatch, run)
    assert (code, err) == (
        1,
        "raftpi: nothing changed: there is no such lease, or it has ended\n",
    )


@pytest.mark.parametrize(
    ("document", "said"),
    [
        ("", "standard input is not JSON: "),
        ("put a 1", "standard input, line 1: no JSON: Expecting value, at character 1. Write a "),
        ("[]", "standard input is not a JSON object"),
        ('{"operation": []}', "'operation' does not belong here"),
        ('{"operations": [{"op": "set"}]}', "operations[0]: "),
        ('{"operations": [{"op": "del", "prefix": ""}]}', "operations[0]: an empty prefix would"),
    ],
)
def test_a_wrong_transaction_is_explained(
    document: str, said: str, client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    code, out, err = transact(document, monkeypatch, run)
    assert (code, out, client.transactions) == (2, "", [])
    assert err.startswith(f"raftpi: {said}")


def test_cas_changes_a_key_with_the_expected_value(client: FakeClient, run: Run) -> None:
    run("put", "heating", "off")
    assert run("cas", "heating", "off", "on") == (0, "committed at index 49 (2/3 acks)\n", "")
    assert client.items[b"heating"].value == b"on"
    code, out, err = run("cas", "heating", "off", "on")
    assert (code, out, err) == (1, "", "raftpi: heating not changed: it has another value\n")
    code, _, err = run("cas", "cooling", "off", "on")
    assert (code, err) == (1, "raftpi: cooling not changed: it does not exist\n")


def test_cas_absent_creates_a_key(client: FakeClient, run: Run) -> None:
    assert run("cas", "captain", "--absent", "pi1")[0] == 0
    assert client.items[b"captain"].value == b"pi1"
    code, _, err = run("cas", "captain", "--absent", "pi2")
    assert (code, err) == (1, "raftpi: captain not changed: it exists\n")
    code, out, _ = run("cas", "captain", "--absent", "pi2", "--json")
    assert code == 1
    assert json.loads(out)["swapped"] is False


@pytest.mark.parametrize(
    ("error", "code", "kind"),
    [
        (Refused("the value is too large"), 1, "refused"),
        (Timeout("no answer"), 3, "unknown"),
        (Unavailable("no quorum (only 1/3 alive)"), 4, "unavailable"),
    ],
)
@pytest.mark.parametrize(
    "words",
    [("put", "k", "v"), ("get", "k"), ("delete", "k"), ("list", ""), ("cas", "k", "a", "b")],
)
def test_failed_and_unknown_requests_have_different_exit_codes(
    words: tuple[str, ...],
    error: Refused | Timeout | Unavailable,
    code: int,
    kind: str,
    client: FakeClient,
    run: Run,
) -> None:
    client.error = error
    assert run(*words) == (code, "", f"raftpi: {error}\n")
    failed, out, _ = run(*words, "--json")
    assert failed == code
    assert json.loads(out) == {"error": kind, "message": str(error)}


def test_the_timeout_reaches_the_client(client: FakeClient, run: Run) -> None:
    run("get", "k")
    assert client.timeout_s == 5.0
    run("get", "k", "--timeout", "0.25")
    assert client.timeout_s == 0.25


def test_bytes_that_are_not_utf8_are_stored_unchanged(client: FakeClient, run: Run) -> None:
    assert run("put", "k\udcff", "v\udcfe")[0] == 0
    assert client.items[b"k\xff"].value == b"v\xfe"


def test_a_value_after_two_dashes_may_look_like_an_option(client: FakeClient, run: Run) -> None:
    assert run("put", "k", "--", "-v")[0] == 0
    assert client.items[b"k"].value == b"-v"


def test_an_empty_list_is_a_valid_document(client: FakeClient, run: Run) -> None:
    assert run("list", "none", "--json") == (0, '{"entries": []}\n', "")
