"""What `import DIR` and `status` make of the followers' reports, which these tests write."""

import json
from pathlib import Path

import pytest

from raftpi.cli.device_reports import Report, report_key
from raftpi.cli.key_import.push import devices, flow
from tests.integration.cluster.imports.keys import NOTHING, values, write

PUSH = "import site --prefix site/ --delete"
REFUSAL = "the check ended with exit code 1"


@pytest.fixture
def run(run, monkeypatch):
    """Let the import wait only briefly, although the calls keep their long timeout."""
    monkeypatch.setattr(devices, "_wait_s", lambda _: 0.2)
    return run


@pytest.fixture
def answers(client, monkeypatch):
    """What each follower reports after a commit: (host, path, follows) and its failure."""
    answers, commit = {}, flow.commit

    def commit_and_report(target, transaction):
        revision = commit(target, transaction)
        for follower, failure in answers.items():
            report(client, *follower, revision, failure)
        return revision

    monkeypatch.setattr(flow, "commit", commit_and_report)
    return answers


def report(client, host, path, follows, revision, failure="", applied=0):
    value = Report(follows.encode(), follows.endswith("/"), revision, failure, applied).packed()
    client.put(report_key(host, Path(path)), value)


def problems(run):
    document = json.loads(run("status --check --json")[1])
    return {one["id"]: one for one in document["problems"] if one["id"].startswith("files")}


def test_a_refusal_fails_the_push_until_it_is_over(run, client, answers):
    write({"a": b"1"})
    answers |= {("pi1", "/etc/x", "site/"): "", ("pi2", "/etc/x", "site/"): REFUSAL}
    answers |= {("pi2", "/etc/a", "site/a"): "", ("pi3", "/etc/y", "other/"): REFUSAL}
    code, out, _ = run(PUSH)
    _, revert, *lines = out.splitlines()
    assert (code, lines) == (6, ["applied on pi1", f"not applied on pi2 (/etc/x): {REFUSAL}"])
    code, out, _ = run(f"{PUSH} --json")
    assert (code, revert.endswith(json.loads(out)["revert"])) == (6, True)
    assert json.loads(out)["devices"] == [
        {"host": "pi2", "path": "/etc/x", "state": "failed", "failure": REFUSAL}
    ]
    assert problems(run).keys() == {"files_behind:pi2", "files_behind:pi3"}
    assert "pi2 has not applied its followed files: `raftpi list raftpi/d" in run("status")[2]
    write({"a": b"2"})
    answers["pi2", "/etc/x", "site/"] = ""
    assert run(PUSH)[1].endswith("\napplied on pi1, pi2\n")
    assert problems(run).keys() == {"files_behind:pi3"}


def test_after_two_refusals_the_revert_goes_back_to_what_was_applied(run, client):
    write({"a": b"1"})
    good = json.loads(run(f"{PUSH} --json")[1])["revision"]
    for files in ({"a": b"typo"}, {"b": b"2"}):
        write(files)
        last = json.loads(run(f"{PUSH} --json")[1])["revision"]
    report(client, "pi1", "/etc/x", "site/", last, REFUSAL, applied=good)
    code, out, _ = run(PUSH)
    assert run(out.rpartition(": raftpi ")[2].partition(" --dir")[0])[0] == 0
    assert (code, values(client)) == (6, {b"site/a": b"1"})


def test_no_revert_is_offered_for_a_failure_after_the_keys_were_applied(run, client):
    write({"a": b"1"})
    good = json.loads(run(f"{PUSH} --json")[1])["revision"]
    report(client, "pi1", "/etc/x", "site/", good, REFUSAL, applied=good)
    code, out, _ = run(PUSH)
    assert (code, "revert" in out) == (6, False)


def test_a_report_on_a_later_value_confirms_nothing(run, client, monkeypatch):
    commit = flow.commit

    def commit_and_be_replaced(target, transaction):
        revision = commit(target, transaction)
        later = client.put("site/a", "theirs")
        for host, follows in (("pi1", "site/"), ("pi1", "site/b"), ("pi2", "site/b")):
            report(client, host, f"/etc/{follows}", follows, later)
        return revision

    monkeypatch.setattr(flow, "commit", commit_and_be_replaced)
    write({"a": b"typo", "b": b"1"})
    _, out, err = run(PUSH)
    assert (out.splitlines()[-1], "has changed 'site/a' again" in err) == ("applied on pi2", True)


def test_a_mistyped_prefix_is_followed_by_nobody(run, client):
    write({"a": b"1"})
    assert "follows" not in run(PUSH)[2]
    report(client, "pi1", "/etc/x", "site/", 1)
    assert "none of the devices that report follows" in run("import site --prefix stie/")[2]


def test_a_silent_device_is_named_and_awaited_once(run, client, answers, monkeypatch):
    report(client, "attic", "/etc/my site", "site/", 1)
    write({"a": b"1"})
    code, out, _ = run(PUSH)
    line = out.splitlines()[-1]
    assert (code, line.startswith("no answer from attic (/etc/my site). If it is")) == (0, True)
    assert problems(run)["files_behind:attic"]["reason"] == "attic has not confirmed an import"
    monkeypatch.delattr(devices, "_wait_s")
    write({"a": b"2"})
    assert run(PUSH)[1].splitlines()[-1] == line
    assert run(line.partition(": raftpi ")[2].partition(" --dir")[0])[0] == 0
    assert (run(PUSH), problems(run)) == ((0, NOTHING, ""), {})


def test_a_repeated_push_waits_for_a_deletion_too(run, client, answers):
    write({"a": b"1", "b": b"1"})
    answers |= {("pi1", "/etc/x", "site/"): "", ("pi2", "/etc/b", "site/b"): ""}
    run(PUSH)
    client.delete("site/b")
    Path("site/b").unlink()
    out = run(PUSH)[1]
    assert ("no answer from pi1" in out, "pi2" in out) == (True, False)


@pytest.mark.parametrize(
    "value", ["", "[]", '{"follows": 1}', '{"follows": "site/", "is_prefix": true}', "[" * 9999]
)
def test_other_values_are_no_reports(value):
    assert Report.unpacked(value.encode()) is None
