"""Which failures the owner hears of, for how long, and how they reach the verdict."""

from types import SimpleNamespace

import pytest

from raftpi.one_board.entries import Entry
from raftpi.one_board.install import verify
from raftpi.one_board.record_file import read_record, record_path, write_record
from raftpi.one_board.report import problems
from raftpi.one_board.rules.activation import Cause, Outcome
from raftpi.one_board.rules.failures import Failure, Failures, Finding, FindingKind
from raftpi.one_board.rules.record import Record
from raftpi.system import clock, waiting

SECOND_US = 1_000_000
MINUTE_US = 60 * SECOND_US
CRASH = Outcome(Cause.UNIT_FAILED, "its unit has failed with exit code 1")


def after(*runs):
    """Each run is the minute of its end, and its minutes."""
    failures = Failures("heater", "pi1")
    for end, length in runs:
        failures.add(Failure(CRASH, round(end * MINUTE_US), round(length * MINUTE_US)))
    return failures


@pytest.mark.parametrize("board_count", [1, 3, 7])
def test_a_failure_every_twenty_minutes_is_named_until_the_next_one(board_count):
    gap = 20 * board_count
    failures = after((20, 20), (20 + gap, 20))
    assert failures.findings()[0].until_us == (20 + gap + 180) * MINUTE_US
    failures.may_be_mended()
    (finding,) = failures.findings()
    assert finding.reason == (
        "heater fails again and again: 2 times on pi1, last after 20 min "
        "(its unit has failed with exit code 1)"
    )
    assert 20 + 2 * gap < finding.until_us / MINUTE_US < 20 + 3 * gap


@pytest.mark.parametrize(
    "runs", [[(5, 5)], [(9000, 9000), (9010, 10)], [(5, 5), (600, 5)], [(90, 90), (180, 90)]]
)
def test_rare_failures_are_not_named(runs):
    assert after(*runs).findings() == []


def test_a_named_service_stays_named_after_a_longer_run_and_after_failed_starts():
    failures = after((20, 20), (40, 20), (130, 90), (130.1, 0.02), (130.3, 0.02))
    failures.has_worked()
    (finding,) = failures.findings()
    assert "3 times" in finding.reason
    assert finding.until_us == (130 + 180) * MINUTE_US


def test_a_mend_ends_only_what_the_next_try_would_show_again():
    quick = after((1, 0.02), (1.1, 0.02))
    slow = after((20, 20), (80, 20))
    assert (quick.pause_us, slow.pause_us) == (10 * SECOND_US, 5 * SECOND_US)
    quick.may_be_mended()
    slow.may_be_mended()
    assert quick.findings() == []
    assert slow.findings()


@pytest.fixture
def config(tmp_path):
    me = SimpleNamespace(name="pi1")
    return SimpleNamespace(me=me, members=[me], node=SimpleNamespace(runtime=tmp_path / "run"))


def test_the_regular_check_reports_what_a_holder_has_found(config, tmp_path, monkeypatch):
    monkeypatch.setattr(problems, "SECOND_LOOK_S", 0)
    (tmp_path / "file").write_text("heater = {}")
    client = SimpleNamespace(locks=lambda _: [], list=lambda _: [])

    def ids_with(*findings):
        write_record(record_path(config, "heater"), Record(0, 0, findings))
        return [found.id for found in problems.entry_problems(client, config, tmp_path / "file")]

    later_us = clock.now_us() + 10 * MINUTE_US
    assert ids_with(*(Finding(kind, "why", later_us) for kind in FindingKind)) == [
        "service_fails:heater",
        "service_check:heater",
        "address_conflict:heater",
    ]
    assert ids_with(Finding(FindingKind.FAILS, "why", clock.now_us())) == ["no_holder:heater"]


@pytest.mark.parametrize("text", ["", "[]", '{"findings": [{"kind": "of a later release"}]}'])
def test_an_unknown_record_says_nothing(tmp_path, text):
    (tmp_path / "record").write_text(text)
    assert read_record(tmp_path / "record") is None


def test_verify_reloads_only_holders_with_a_record_and_waits_for_their_answer(config, monkeypatch):
    path = record_path(config, "heater")
    write_record(path, Record(0, 0, ()))
    calls = []
    answers = [(0, 0), (clock.now_us() + MINUTE_US, 1 << 62), (clock.now_us() + MINUTE_US, 0)]
    monkeypatch.setattr(verify, "systemctl", lambda *words, **_: calls.append(words))
    monkeypatch.setattr(
        waiting.time, "sleep", lambda _: write_record(path, Record(*answers.pop(0), ()))
    )
    verify.retry_and_wait([Entry("heater"), Entry("of-an-older-release")], config)
    assert calls == [("reload", "raftpi-holder@heater.service")]
    assert answers == []


def test_verify_prints_the_state_and_what_still_lasts(config, monkeypatch):
    monkeypatch.setattr(verify, "properties", lambda *_: ["runs here"])
    findings = (Finding(FindingKind.FAILS, "over", 0), Finding(FindingKind.CHECK, "lasts", 1 << 62))
    write_record(record_path(config, "heater"), Record(0, 0, findings))
    assert verify.results([Entry("heater"), Entry("job")], config) == ["heater runs here", "lasts"]
