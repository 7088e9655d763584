"""`import DIR` spares the changes of others, and pushes nothing by accident."""

import json
import os
import shlex
import subprocess
from pathlib import Path

import pytest

from raftpi.cli.main import main
from raftpi.client import Put
from tests.integration.cluster.imports.keys import NOTHING, values, write

PUSH = "import site --prefix site/ --delete"


@pytest.fixture(autouse=True)
def usual_computer(monkeypatch):
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", os.devnull)
    before = os.umask(0o022)
    yield
    os.umask(before)


def shell(line):
    subprocess.run(["sh", "-ec", line], check=True, capture_output=True)


def undo(run, out):
    assert run(out.rpartition(": raftpi ")[2].partition(" --dir")[0])[0] == 0


@pytest.mark.parametrize(
    ("key", "value"), [("site/a", "hand"), ("site/a", None), ("site/new/c", "hand")]
)
def test_a_change_by_hand_stops_the_next_push(run, client, key, value):
    write({"a": b"1", "b": b"1"})
    run(PUSH)
    client.delete(key) if value is None else client.put(key, value)
    author = client.history(key).changes[-1].author
    before = values(client)
    write({"b": b"2"})
    for more in ("", "--dry-run"):
        code, _, err = run(f"{PUSH} {more}")
        assert (code, values(client)) == (1, before)
        assert f"since the last import: {key} by {author}. Nothing was changed. Make the" in err
    assert run(f"{PUSH} --force")[0] == 0
    assert values(client, b"site/") == {b"a": b"1", b"b": b"2"}


def test_a_value_that_was_taken_into_the_file_can_be_changed_again(run, client):
    write({"a": b"1"})
    run(PUSH)
    client.put("site/a", "hand")
    write({"a": b"hand"})
    assert run(PUSH) == (0, NOTHING, "")
    write({"a": b"3"})
    assert (run(PUSH)[0], values(client)) == (0, {b"site/a": b"3"})


@pytest.mark.parametrize("push_count", [1, 2])
def test_after_the_printed_revert_only_a_corrected_push_passes(run, client, push_count):
    write({"a": b"1", "b": b"1", "gone": b"1"})
    run(PUSH)
    Path("site/gone").unlink()
    write({"a": b"typo", "b": b"2", "new": b"2"})
    out = run(PUSH)[1]
    if push_count == 2:
        write({"a": b"another typo", "c": b"2"})
        run(PUSH)
    undo(run, out)
    write({"unrelated": b"3"})
    assert run(PUSH)[0] == 1
    write({"a": b"2"})
    assert run(PUSH)[0] == 0
    assert values(client, b"site/").keys() == set(map(os.fsencode, os.listdir("site")))  # noqa: PTH208
    assert client.get("site/b").text == "2"


def test_a_corrected_push_does_not_excuse_other_changes(run, client):
    write({"a": b"1", "b": b"1"})
    run(PUSH)
    write({"a": b"typo"})
    undo(run, run(PUSH)[1])
    for value in ("hand", "again", "hand"):
        client.put("site/b", value)
    write({"a": b"2", "b": b"2"})
    code, _, err = run(PUSH)
    assert (code, "import: site/b by" in err, "site/a" in err) == (1, True, False)


def test_a_directory_and_its_parent_share_their_checksums(run, client):
    write({"a": b"1", "dns/b": b"1"})
    run(PUSH)
    write({"dns/b": b"2"})
    assert run("import site/dns --prefix site/dns/")[0] == 0
    write({"dns/b": b"3"})
    assert run(PUSH)[0] == 0
    client.put("site/dns/b", "hand")
    assert run("import site/dns --prefix site/dns/")[0] == 1
    shell("rm -r site/dns")
    run(f"{PUSH} --force")
    assert [entry.key for entry in client.list("raftpi/")] == [b"raftpi/imports/site/"]


def test_the_records_are_neither_imported_nor_reverted(run, client):
    write({"a": b"1"})
    run(PUSH)
    client.put("raftpi/devices/pi1/etc/a", "old")
    run("backup keys")
    client.transaction([Put(entry.key, "new") for entry in client.list("raftpi/")])
    client.put("raftpi/devices/pi2/etc/a", "new")
    for words in ("import keys", "restore keys --prefix raftpi/ --delete"):
        assert run(words)[1].startswith("nothing to do")
    for words in ("raftpi/imports/site/", f"raftpi/ --prefix --to {client.get('site/a').revision}"):
        assert "never reverted" in run(f"revert {words}")[2]
    assert [entry.text for entry in client.list("raftpi/")] == ["new"] * 3


def test_what_git_ignores_gets_no_key(run, client):
    names = "a a~ secrets.yaml old~ tracked~ :b~ venv/lib/x sub/a~ sub/b.tmp vendor/c"
    write(dict.fromkeys(names.split(), b"new"))
    shell(
        "git init -q; printf '*~\\nsecrets.yaml\\nvenv/\\nvendor\\n' > .gitignore; cd site;"
        "git add -f tracked~; ln -s x venv/python; git init -q vendor;"
        "git init -q sub; echo '*.tmp' > sub/.gitignore"
    )
    client.transaction(
        [Put(f"site/{name}", "old") for name in ("old~", "fileless~", "gone", "x//")]
    )
    code, _, err = run(PUSH)
    assert (code, values(client, b"site/")) == (
        0,
        dict.fromkeys([b"a", b"old~", b"tracked~", b"sub/a~"], b"new") | {b"fileless~": b"old"},
    )
    assert "ignores: ':b~', 'a~', 'secrets.yaml', 'sub/b.tmp', 'vendor/' and 1 more\n" in err


@pytest.mark.parametrize(
    ("rules", "keys"), [("site/", {b"a.conf", b"b"}), ("site/*\\n!*.conf", {b"a.conf"})]
)
def test_an_ignored_directory_is_pushed_whole(run, client, rules, keys):
    write({"a.conf": b"1", "b": b"1"})
    shell(f"git init -q; printf '{rules}\\n' > .gitignore")
    assert (run(PUSH)[0], values(client, b"site/").keys()) == (0, keys)


def test_a_clone_without_an_ignored_file_keeps_its_checksum(run, client):
    shell("git init -q; echo secret > .gitignore")
    client.put("site/secret", "1")
    write({"a": b"1", "secret": b"1"})
    run(PUSH)
    Path("site/secret").unlink()
    assert run(PUSH)[1] == NOTHING
    write({"secret": b"2"})
    assert (run(PUSH)[0], client.get("site/secret").text) == (0, "2")


def test_a_clone_without_its_submodule_deletes_none_of_its_keys(run, client):
    write({"a": b"1", "gone": b"1", "sub/b": b"1", "sub/gone": b"1"})
    commit = "git init -q; git add .; git -c user.name=a -c user.email=a@example.org commit -m a"
    shell(f"cd site/sub; {commit}; cd ..; {commit}")
    run(PUSH)
    Path("site/sub/gone").unlink()
    run(PUSH)
    shell("git clone site clone; rm clone/gone")
    code, _, err = run("import clone --prefix site/ --delete")
    assert (code, values(client, b"site/").keys()) == (0, {b"a", b"sub/b"})
    assert "submodule that is not checked out: 'sub/b'." in err


def test_a_directory_with_only_ignored_files_deletes_nothing(run, client):
    shell("git init -q; echo '*~' > .gitignore")
    write({"a": b"1", "a~": b"1"})
    run(PUSH)
    Path("site/a").unlink()
    code, _, err = run(PUSH)
    assert (code, "site has no files" in err, values(client)) == (2, True, {b"site/a": b"1"})


def test_an_ignored_file_with_a_key_lets_no_other_key_be_deleted(run, client):
    shell("git init -q; echo secret > .gitignore")
    client.put("site/secret", "1")
    write({"a": b"1", "secret": b"1"})
    run(PUSH)
    Path("site/a").unlink()
    code, _, err = run(PUSH)
    assert (code, "site has no files" in err) == (2, True)
    assert values(client) == {b"site/a": b"1", b"site/secret": b"1"}


def test_a_checkout_needs_an_answer_from_git(run, client, monkeypatch):
    write({"a": b"1", ".git": b"gitdir: /nowhere"})
    assert "so nothing was changed. git says: fatal: not a git repository" in run(PUSH)[2]
    monkeypatch.setenv("PATH", "/nowhere")
    code, _, err = run(PUSH)
    assert (code, "git cannot be run" in err, values(client)) == (1, True, {})
    Path("site/.git").unlink()
    assert run(PUSH)[0] == 0


def test_all_refused_files_are_named_in_one_run(run, client):
    write({"a": b"1", "secret": b"1", "closed/b": b"1", "known": b"1"})
    shell("cd site; chmod 600 secret known; chmod 700 . closed; ln -s a link; truncate -s 2M big")
    client.put("site/known", "0")
    code, _, err = run(PUSH)
    assert (code, values(client)) == (2, {b"site/known": b"0"})
    assert [line.split()[1:4] for line in err.splitlines()] == [
        ["site/link", "is", "a"],
        ["site/big", "has", "2097152"],
        ["site/closed/b", "is", "private"],
        ["site/secret", "is", "private"],
    ]
    shell("cd site; rm link big")
    assert run(f"{PUSH} --force")[0] == 1
    os.umask(0o077)
    assert (run(PUSH)[0], len(values(client))) == (0, 4)


def test_a_change_too_large_to_revert_needs_force(run, client):
    for number in range(3):
        client.put(f"site/{number}", bytes(400_000))
    write({"a": b"1"})
    code, _, err = run(PUSH)
    assert (code, "`revert` could not undo this" in err, len(values(client))) == (1, True, 3)
    assert (run(f"{PUSH} --force")[0], values(client)) == (0, {b"site/a": b"1"})


def test_a_wrong_directory_is_refused_without_reading_it(run, client, monkeypatch):
    monkeypatch.setattr("raftpi.cli.key_import.push.files.MANY_COUNT", 3)
    write(dict.fromkeys("abcd", b"1"))
    with monkeypatch.context() as patch:
        patch.delattr(Path, "read_bytes")
        assert "4 keys differ" in run(f"{PUSH} --dry-run")[2]
    client.put("site/a", "0")
    assert run(PUSH)[0] == 0


@pytest.mark.parametrize("variable", ["RAFTPI_DIR", "RAFTPI_ENDPOINTS", "RAFTPI_CONFIG"])
def test_the_revert_names_the_cluster_of_a_variable(run, cluster, capsys, monkeypatch, variable):
    option, value = {
        "RAFTPI_DIR": ("--dir", str(cluster.directory)),
        "RAFTPI_ENDPOINTS": ("--endpoints", cluster.endpoints()[0]),
        "RAFTPI_CONFIG": ("--config", str(cluster.node(1).config)),
    }[variable]
    write({"a": b"1"})
    monkeypatch.setenv(variable, value)
    assert main([*PUSH.split(), "--json", "--timeout", "30"]) == 0
    assert shlex.split(json.loads(capsys.readouterr().out)["revert"])[-2:] == [option, value]
