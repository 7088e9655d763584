"""What `raftpi history`, `revert` and `forget` print, with a real client and state machine."""

import pytest

from raftpi.client import Client, Delete, Put
from raftpi.kv import watch_buffer
from tests.support.fake_node import FakeCluster

FILE = "# %s\n" + "option = on\n" * 50 + "watts = %d\n"


@pytest.fixture
def client(monkeypatch):
    cluster = FakeCluster()
    endpoints = ",".join(one.removeprefix("tcp://") for one in cluster.endpoints)
    monkeypatch.setenv("RAFTPI_ENDPOINTS", endpoints)
    with Client(cluster.endpoints, timeout_s=30) as made:
        yield made
    cluster.close()


def test_history_and_revert_show_each_change_of_a_file(client, run):
    client.put("heater", FILE % ("old", 1400))
    client.put("heater", FILE % ("new", 14000))
    lines = run("history", "heater")[1].splitlines()
    assert lines[2].split()[-4:] == ["(619", "bytes)", "(620", "bytes)"]
    assert [line.strip() for line in lines[3:9]] == [
        *("line 1:", r"- # old\n", r"+ # new\n"),
        *("line 52:", r"- watts = 1400\n", r"+ watts = 14000\n"),
    ]
    assert run("revert", "heater")[1].splitlines()[:-1] == [
        "heater: (620 bytes) -> (619 bytes)",
        *("  line 1:", r"  - # new\n", r"  + # old\n"),
        *("  line 52:", r"  - watts = 14000\n", r"  + watts = 1400\n"),
    ]


def test_the_revert_of_a_prefix_shows_values_only_in_a_dry_run(client, run):
    to = client.transaction([Put("site/a", "secret1"), Put("site/b", "secret2")])
    last = client.transaction(
        [Put("site/a", "secret3"), Delete("site/b"), Put("site/c", "secret4")]
    )
    words = ("revert", "--prefix", "site/", "--to", str(to))
    assert run(*words, "--dry-run")[1].count("secret") == 4
    assert run(*words) == (
        0,
        "changed site/a\nadded site/b\ndeleted site/c\n"
        f"committed at index {last + 1}; 3 keys put back to revision {to}\n",
        "",
    )


def test_a_revert_names_the_deleted_keys_that_had_a_ttl(client, run):
    client.put("site/code", "1", ttl_s=100)
    to = client.put("site/a", "1")
    client.put("site/new", "1")
    client.delete_prefix("site/")
    note = run("revert", "--prefix", "site/", "--to", str(to))[2]
    assert note == "raftpi: deleted keys that had a TTL do not come back: 'site/code'\n"


def test_a_revert_says_if_deletions_of_keys_with_a_ttl_are_unknown(client, run, monkeypatch):
    monkeypatch.setattr(watch_buffer, "BUFFER_BYTES", 1000)
    to = client.put("site/a", "1")
    client.delete("site/a")
    for _ in range(3):
        client.put("other", bytes(2000))
    code, _, note = run("revert", "--prefix", "site/", "--to", str(to))
    assert (code, client.get("site/a").text) == (0, "1")
    assert f"if keys with a TTL were deleted after revision {to}," in note


@pytest.mark.parametrize(
    ("words", "has_note"),
    [
        (["wifi"], False),
        (["code"], False),
        (["--prefix", "co"], False),
        (["wfi"], True),
        (["--prefix", "wf"], True),
    ],
)
def test_forget_doubts_only_a_name_without_any_trace(client, run, words, has_note):
    client.put("code", "1234", ttl_s=100)
    client.put("wifi", "hunter2")
    client.delete("wifi")
    code, out, note = run("forget", *words)
    assert (code, out.endswith(f" {words[-1]} are forgotten\n")) == (0, True)
    assert "check the spelling" in note if has_note else note == ""


def test_an_empty_history_speaks_of_ttls_unless_the_key_has_none(client, run):
    client.put("code", "1234", ttl_s=100)
    for start in range(0, 3000, 500):  # the history evicts their creations
        client.transaction([Put(f"k/{number:04}", "") for number in range(start, start + 500)])
    evicted = next(
        f"k/{n:04}" for n in range(0, 3000, 500) if not client.history(f"k/{n:04}").changes
    )
    assert run("history", "code")[1].endswith(". Keys with a TTL have no history.\n")
    assert "TTL" not in run("history", evicted)[1]
