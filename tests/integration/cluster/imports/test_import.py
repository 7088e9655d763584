"""`import`, `export` and `restore --prefix` with a real node: directories, previews and TTLs."""

import json
import shlex
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from raftpi.cli.key_import.push import flow
from raftpi.cli.key_import.push.transaction import commit
from raftpi.cli.main import main
from raftpi.client import Client, Put
from tests.integration.cluster.imports.keys import NOTHING, values, write
from tests.support.waiting import wait_until

DAY_S = 86_400
FILES = {
    b"with space.conf": b"a = 1\r\nb = 2\r\n",
    "küche/é.txt".encode(): "süß".encode(),
    b"two\nlines": b"\n",
    b"latin-\xe4": b"x",
    b"empty": b"",
    b"deep/er/photo.jpg": bytes(range(256)),
}


def sharing(client):
    """Return the groups of keys that have the same lease."""
    groups = {}
    for entry in client.list():
        groups.setdefault(client.ttl(entry.key).lease, []).append(entry.key_text)
    return sorted(keys for lease, keys in groups.items() if lease)


def test_files_become_keys_in_one_transaction(run, client):
    write({**FILES, b".hg/hgrc": b"x", b"deep/.swp": b"x"})
    Path("site/.link").symlink_to("/nowhere")
    code, out, _ = run("import site --prefix site/ --json")
    assert (code, values(client, b"site/")) == (0, FILES)
    assert {entry.revision for entry in client.list("site/")} == {json.loads(out)["revision"]}
    last_index = client.status()[0].last_index
    assert run("import site/ --prefix site/ --delete") == (0, NOTHING, "")
    assert client.status()[0].last_index == last_index


def test_only_differences_are_written_and_only_delete_deletes(run, client):
    write({"same": b"1", "changed": b"2", "expiring": b"3"})
    same = client.put("site/same", "1")
    for key in ("site/changed", "site/gone", "sites/other"):
        client.put(key, "0")
    client.put("site/expiring", "3", ttl_s=DAY_S)
    client.put("site/code", "1234", ttl_s=DAY_S)
    with client.lease(DAY_S) as lease:
        client.put("site/here", "pi1", lease=lease)
        assert run("import site --prefix site/")[:2] == (0, "2 keys written\n")
        assert (client.get("site/same").revision, client.ttl("site/expiring").ttl_s) == (same, None)
        code, out, err = run("import site --prefix site/ --delete --force")
        assert (code, out.splitlines()[0]) == (0, "0 keys written, 2 deleted")
        assert "does not bring back keys that had a TTL: 'site/code'\n" in err
        assert "site/here is not deleted, because a program has written it with its lease" in err
        assert values(client) == {
            **{b"site/same": b"1", b"site/changed": b"2", b"site/expiring": b"3"},
            **{b"site/here": b"pi1", b"sites/other": b"0"},
        }


@pytest.mark.parametrize("key", ["site/added", "site/changed", "site/deleted"])
def test_a_write_in_between_stops_the_whole_import(run, client, monkeypatch, key):
    write({"added": b"new", "changed": b"new"})
    client.transaction([Put("site/changed", "old"), Put("site/deleted", "old")])
    expected = values(client) | {key.encode(): b"theirs"}

    def commit_too_late(target, transaction):
        client.put(key, "theirs")
        return commit(target, transaction)

    monkeypatch.setattr(flow, "commit", commit_too_late)
    code, _, err = run("import site --prefix site/ --delete")
    assert (code, f"somebody has changed {key} " in err, values(client)) == (1, True, expected)


@pytest.mark.parametrize(
    ("shell", "words", "code", "cause"),
    [
        ("", "site", 2, "needs a prefix that ends with /"),
        ("", "site --prefix site", 2, "needs a prefix that ends with /"),
        ("", "site --prefix site/ --object", 2, "--object is for a file"),
        ("", "'' --prefix site/", 2, "FILE must not be empty"),
        ("", "site/a --prefix site/", 2, "--delete and --force need a directory"),
        ("", "none --prefix site/", 2, "the directory none does not exist"),
        ("mkdir site/b; mv site/a site/.a", "site --prefix site/", 2, "site has no files"),
        ("ln -s a site/b", "site --prefix site/", 2, "site/b is a symbolic link"),
        ("ln -s .. site/up", "site --prefix site/", 2, "site/up is a symbolic link"),
        ("mkfifo site/\x1b[2J", "site --prefix site/", 2, "site/\\x1b[2J is a special file"),
        ("truncate -s 9G site/b", "site --prefix site/", 1, "site/b has 9663676416 bytes, but"),
        ("truncate -s 600K site/b site/c", "site --prefix site/", 1, "most 1 MiB. Nothing was"),
        ("cd site; touch $(seq 499)", "site --prefix site/", 1, "501 keys differ"),
        ("", f"site --prefix {'p' * 1023}/", 1, "p/a: the key has 1025 bytes"),
    ],
    ids=range(14),
)
def test_a_wrong_directory_changes_nothing(run, client, shell, words, code, cause):
    write({"a": b"1"})
    subprocess.run(["sh", "-c", shell], check=True)
    client.put("site/old", "0")
    for more in ("--delete", "--delete --dry-run"):
        result = run(f"import {words} {more}")
        assert (result[0], cause in result[2]) == (code, True), result
    assert values(client) == {b"site/old": b"0"}


def test_delete_leaves_out_names_with_a_dot(run, client):
    client.transaction([Put(f".site/{name}", "old") for name in (".env", "a/.b/c", "gone.conf")])
    write({".env": b"new", "b": b"new"})
    assert run("import site --prefix .site/ --delete")[1].startswith("1 key written, 1 deleted")
    assert values(client, b".site/") == {b".env": b"old", b"a/.b/c": b"old", b"b": b"new"}


def test_a_dry_run_shows_also_more_differences_than_fit(run):
    write(dict.fromkeys(map(str, range(501)), b""))
    code, out, err = run("import site --prefix site/ --dry-run")
    assert (code, out.count("add site/"), "at most 500 keys" in err) == (1, 501, True)
    code, out, _ = run("import site --prefix site/ --dry-run --json")
    document = json.loads(out)
    assert (code, len(document["changes"]), "at most 500" in document["refusal"]) == (1, 501, True)


def test_the_limit_counts_only_the_differences(run, client):
    write({f"{number}": b"1" for number in range(500)})
    assert run("import site --prefix site/")[1].startswith("500 keys written\nto undo this")
    write({"500": b"1"})
    assert run("import site --prefix site/")[1].startswith("1 key written\n")


@pytest.mark.parametrize("prefix", ["site/", "Anna's $HOME/", "-\n/"])
def test_the_printed_command_undoes_the_import(run, client, prefix):
    client.transaction([Put(f"{prefix}changed", "old"), Put(f"{prefix}deleted", "old")])
    before = values(client)
    write({"added": b"new", "changed": b"new"})
    out = run(f"import site --delete --prefix={shlex.quote(prefix)}")[1]
    counts, advice = out.splitlines()
    words = advice.removeprefix(
        "to undo this and later changes, while the history keeps them: raftpi "
    )
    subprocess.run(["bash", "-c", f'"$0" -m raftpi {words}', sys.executable], check=True)
    assert (counts, values(client)) == ("2 keys written, 1 deleted", before)


def test_no_command_is_printed_that_would_refuse(run, client):
    client.put("site/a", "old", ttl_s=999)
    write({"a": b"new"})
    code, out, err = run("import site --prefix site/")
    assert (code, out, "the import is done, but" in err) == (0, "1 key written\n", True)


@pytest.mark.parametrize("prefix", ["./site/", "../site/", "site//"])
def test_a_path_is_no_prefix(run, client, prefix):
    write({"a": b"1"})
    code, _, err = run(f"import site --prefix {prefix}")
    assert (code, f"not the path {prefix}" in err, values(client)) == (2, True, {})


def test_a_small_restore_is_one_revision(run, client):
    client.transaction([Put("site/a", "good"), Put("site/b", "good")])
    run("backup keys")
    client.transaction([Put("site/a", "bad"), Put("site/b", "bad"), Put("site/c", "bad")])
    with client.watch("site/", after=client.get("site/c").revision) as events:
        run("restore keys --prefix site/ --delete")
        changes = {change.key_text: change.value for change in events.wait(30).changes}
    assert changes == {"site/a": b"good", "site/b": b"good", "site/c": None}


@pytest.mark.parametrize(("deleted_count", "revision_count"), [(0, 1), (988, 1), (989, 2)])
def test_lasting_keys_that_fit_into_a_transaction_are_restored_in_one(
    run, client, deleted_count, revision_count
):
    good = {f"site/{number}": bytes([65 + number]) * 70_000 for number in range(12)}
    client.transaction([Put(key, value) for key, value in good.items()])
    client.put("site/code", "1234", ttl_s=DAY_S)
    run("backup keys")
    client.delete("site/code")
    new = [f"site/new/{number}" for number in range(deleted_count)]
    client.transaction([Put(key, "bad") for key in new or good])
    revision = client.transaction([Put(key, "bad") for key in good])
    changed = []
    with client.watch("site/", after=revision) as events:
        assert run("restore keys --prefix site/ --delete")[0] == 0
        while len(changed) <= 12 + deleted_count:
            changed += events.wait(30).changes
    assert len({change.revision for change in changed[:-1]}) == revision_count
    assert len({client.get(key).revision for key in good}) == 1
    assert values(client) == {key.encode(): good[key] for key in good} | {b"site/code": b"1234"}


def test_a_dry_run_shows_a_diff_and_writes_nothing(run, client):
    old = {"conf": "a = 1\nb = 2\n", "crlf": "x\n", "end": "x", "gone": "\x1b[2J", "photo": "\0"}
    client.transaction([Put(f"site/{key}", value) for key, value in old.items()])
    client.put("site/code", "1", ttl_s=DAY_S)
    write({"conf": b"a = 1\nb = 3\n", "crlf": b"x\r\n", "end": b"x\n", "photo": b"\xff\xd8"})
    write({"code": b"1", "new\n": b""})
    before = client.list()
    assert run("import site --prefix site/ --delete --dry-run")[1].splitlines() == [
        "change site/code (no longer expires)",
        *("change site/conf", "  @@ -1,2 +1,2 @@", "   a = 1", "  -b = 2", "  +b = 3"),
        *("change site/crlf", "  @@ -1 +1 @@", "  -x", r"  +x\r"),
        *("change site/end", "  @@ -1 +1 @@", "  -x", r"  \ No newline at the end", "  +x"),
        *("delete site/gone", "  @@ -1 +0,0 @@", r"  -\x1b[2J"),
        r"add site/new\n",
        *("change site/photo", "  binary: 1 -> 2 bytes"),
        *("  first difference, at offset 0:", "  - 00", "  + ff d8"),
        "would write 6 keys, and delete 1",
    ]
    document = json.loads(run("import site --prefix site/ --delete --dry-run --json")[1])
    assert document.pop("changes")[-3:] == [
        {"action": "delete", "key": "site/gone", "old_value": "\x1b[2J"},
        {"action": "add", "key": "site/new\n", "value": ""},
        {"action": "change", "key": "site/photo", "old_value": "\0"}
        | {"value": None, "value_base64": "/9g="},
    ]
    assert document == {"written": 6, "deleted": 1, "unchanged": 0, "dry_run": True}
    assert client.list() == before


def test_a_dry_run_of_a_backup_says_what_has_changed_since(run, client):
    client.put("room/hall", "20")
    client.put("room/same", "1", ttl_s=DAY_S)
    client.put("room/code", "1234", ttl_s=30 * DAY_S)
    run("backup keys.gz")
    assert run("restore keys.gz --prefix room/ --delete --dry-run")[:2] == (0, NOTHING)
    client.put("room/hall", "30")
    client.delete("room/code")
    client.put("room/wrong", "", ttl_s=DAY_S)
    before = client.list()
    lines = [
        *("add room/code (gets a TTL of 30 days)", "  @@ -0,0 +1 @@", "  +1234"),
        *("change room/hall", "  @@ -1 +1 @@", "  -30", "  +20"),
    ]
    assert run("import keys.gz --dry-run")[1].splitlines() == [*lines, "would write 2 keys"]
    assert run("restore keys.gz --prefix room/ --delete --dry-run")[1].splitlines() == [
        *lines,
        "delete room/wrong (has a TTL)",
        "would write 2 keys, and delete 1",
    ]
    assert run("restore keys.gz 1 --dry-run")[::2] == (2, "raftpi: --dry-run needs --prefix\n")
    assert client.list() == before
    run("restore keys.gz --prefix room/ --delete")
    assert values(client, b"room/") == {b"hall": b"20", b"same": b"1", b"code": b"1234"}


@pytest.mark.parametrize("save", ["export", "export --stale", "backup -"])
def test_keys_that_shared_a_ttl_share_it_again(run, client, monkeypatch, save):
    monkeypatch.setattr("raftpi.cli.key_import.writer.CONCURRENT_COUNT", 4)
    for hour in range(20):
        client.transaction([Put(f"{room}/{hour}", "21") for room in "ab"], ttl_s=(hour + 1) * DAY_S)
    # More than the command writes in one transaction with a TTL.
    client.transaction([Put(f"c/{number}", "x" * 100_000) for number in range(3)], ttl_s=DAY_S)
    client.put("lasting", "1")
    before = values(client), sharing(client)
    Path("keys").write_text(run(save)[1])
    client.delete_prefix("", allow_empty=True)
    assert run("import keys")[:2] == (0, "44 keys written\n")
    assert (values(client), sharing(client)) == before
    assert [round(client.ttl(key).left_s / DAY_S) for key in ("a/0", "b/19")] == [1, 20]
    assert run("import keys")[:2] == (0, NOTHING)
    client.delete("a/1")
    client.put("a/2", "21", ttl_s=99 * DAY_S)
    assert run("import keys")[:2] == (0, "4 keys written\n")
    assert (values(client), sharing(client)) == before


def test_a_store_that_becomes_full_says_how_many_keys_are_done(make_cluster, tmp_path, capsys):
    small = make_cluster(1)
    with Path(small.node(1).config).open("a", encoding="utf-8") as config:
        config.write("\n[store]\nlimit_bytes = 200000\n")
    small.start()
    lines = ({"key": f"k{n}", "value": "", "lease": n, "left_ms": 10**8} for n in range(1, 1001))
    (tmp_path / "keys").write_text("\n".join(map(json.dumps, lines)))
    code = main(
        ["import", str(tmp_path / "keys"), "--dir", str(small.directory), "--timeout", "30"]
    )
    with Client(small.endpoints(), timeout_s=30) as client:
        count = len(client.list())
    assert (code, 200 < count < 1000) == (1, True)
    assert f"raftpi: {count} of 1000 are done; run this again" in capsys.readouterr().err


def test_an_export_replaces_a_ttl_that_would_end_too_early(run, client):
    client.put("code", "1234", ttl_s=DAY_S)
    line = {"key": "code", "value": "1234", "lease": 5, "left_ms": 1000 * DAY_S - 1}
    Path("keys").write_text(json.dumps(line))
    wait_until(lambda: client.ttl("code").left_s < DAY_S - 0.5, "a part of the TTL is over")
    assert run("import keys")[:2] == (0, "1 key written\n")


@pytest.mark.parametrize("save", ["export", "backup -"])
def test_a_ttl_that_was_made_much_longer_is_shown_and_put_back(run, client, save):
    client.put("code", "1234", ttl_s=DAY_S)
    Path("keys").write_text(run(save)[1])
    client.put("code", "1234", ttl_s=DAY_S + 60)
    assert run("import keys")[:2] == (0, NOTHING)
    client.put("code", "1234", ttl_s=300 * DAY_S)
    assert run("import keys --dry-run")[1].startswith("change code (same value; gets a new TTL of ")
    assert run("import keys")[:2] == (0, "1 key written\n")
    assert round(client.ttl("code").left_s / DAY_S) == 1
    assert run("import keys")[:2] == (0, NOTHING)


def test_a_key_with_left_ms_but_no_lease_gets_its_own_ttl(run, client):
    lines = ({"key": key, "value": "1", "left_ms": 1000 * DAY_S} for key in "ab")
    Path("keys").write_text("\n".join(map(json.dumps, lines)))
    code, out, err = run("import keys")
    assert (code, out, "the file has no date" in err) == (0, "2 keys written\n", True)
    assert (sharing(client), round(client.ttl("b").left_s / DAY_S)) == ([["a"], ["b"]], 1)
    Path("keys").write_text('{"key": "a", "value": "1", "ttl": 60}')
    assert "left_ms" in run("import keys")[2]


def test_a_list_does_not_make_keys_lasting(run, client):
    client.put("door/owner", "4711")
    client.put("door/guest", "1234", ttl_s=DAY_S)
    Path("list").write_text(run("list door/ --json")[1])
    client.delete_prefix("door/")
    code, _, err = run("import list")
    assert (code, "add --skip-leased" in err, values(client)) == (2, True, {})
    assert run("import list --skip-leased")[0] == 0
    assert values(client) == {b"door/owner": b"4711"}


def test_a_line_may_be_as_long_as_the_cluster_needs(run, client):
    Path("keys").write_text(json.dumps({"key": "a", "value": "\0" * (1 << 20)}))
    assert run("import keys")[:2] == (0, "1 key written\n")
    Path("keys").write_text(json.dumps({"key": "a", "value": "a" * (17 << 20)}))
    code, _, err = run("import keys")
    assert (code, "line 1: a line or a JSON document has more than 16 MiB" in err) == (2, True)


def test_keys_that_can_never_fit_are_refused_before_all_are_read(run, client, monkeypatch):
    statuses = [replace(one, data_bytes=0, data_limit_bytes=2500) for one in client.status()]
    monkeypatch.setattr("raftpi.cli.key_import.target.statuses_with_data", lambda _: statuses)
    monkeypatch.setattr("raftpi.cli.key_import.wanted_keys.LARGE_BYTES", 0)
    write(dict.fromkeys("abcd", bytes(1000)))
    code, _, err = run("import site --prefix site/")
    assert (code, "the first 3 keys alone take more memory" in err) == (1, True)


@pytest.mark.parametrize("words", ["restore keys --prefix site/", "import site --prefix site/"])
def test_delete_makes_room_in_a_full_store(make_cluster, tmp_path, monkeypatch, words):
    monkeypatch.chdir(tmp_path)
    small = make_cluster(1)
    with Path(small.node(1).config).open("a", encoding="utf-8") as config:
        config.write("\n[store]\nlimit_bytes = 200000\n")
    small.start()
    where = ["--dir", str(small.directory), "--timeout", "30"]
    good = {b"good": bytes(120_000)}
    write(good)
    with Client(small.endpoints(), timeout_s=30) as client:
        client.put("site/good", good[b"good"])
        assert main(["backup", "keys", *where]) == 0
        client.delete("site/good")
        client.put("site/wrong", bytes(120_000))
        assert main([*words.split(), *where]) == 1
        assert main([*words.split(), "--delete", *where]) == 0
        assert values(client, b"site/") == good
