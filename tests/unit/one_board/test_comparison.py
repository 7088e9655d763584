"""The verdict names a board whose entries differ from the others', or are not installed."""

import json

import pytest

from raftpi.config.report_file import Report, read_report, write_report
from raftpi.health.cluster_health import assess
from raftpi.health.entries import NO_ENTRIES
from raftpi.one_board.entries import read_entries
from raftpi.one_board.report.comparison import entries_report, unit_problems
from raftpi.one_board.systemd import unit_files
from raftpi.status import ReportStatus, pack_status, unpack_status
from tests.support.fake_feeds import make_status

ENTRIES = """\
[heater]
[mosquitto]
address = "192.168.1.50"
check = "mosquitto_pub -P secret"
boards = ["pi1", "pi2"]
stop_s = 2
"""
RESPELLED = """\
# Written by Ansible
"mosquitto.service" = {stop_s = "2s", boards = "pi2, pi1", check = "x", address = "192.168.1.50/24"}
heater = {unit = true, start_s = "1min"}
"""


@pytest.fixture
def path(tmp_path):
    path = tmp_path / "one-board.toml"
    path.write_text(ENTRIES)
    return path


def digest_of(path, text):
    path.write_text(text)
    return entries_report(path).entries_digest


def test_the_digest_is_that_of_other_releases_whatever_the_spelling_and_the_password(path):
    assert entries_report(path).entries_digest == digest_of(path, RESPELLED) == "52a8a7b190ca6495"


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("[heater]\n", ""),
        ("[heater]", "[pump]"),
        ("[heater]", '[heater]\ncalendar = "daily"'),
        ("[heater]", '[heater]\nprefer = "pi1"'),
        (".50", ".51"),
        ("check =", "# check ="),
        ('"pi2"', '"pi3"'),
        ("stop_s = 2", "stop_s = 3"),
    ],
)
def test_another_setting_gives_another_digest(path, old, new):
    assert (
        entries_report(path).entries_digest
        != digest_of(path, ENTRIES.replace(old, new))
        is not None
    )


def test_an_empty_file_has_no_entries_and_an_invalid_one_no_digest(path):
    assert digest_of(path, "# nothing") == NO_ENTRIES
    assert digest_of(path, "[heater") is None
    assert unit_problems(path, "pi1") == []


def problems_of(digests, written_us_ago=0):
    statuses = []
    for number, digest in enumerate(digests, 1):
        report = ReportStatus(written_us_ago=written_us_ago, entries_digest=digest)
        statuses.append(unpack_status(pack_status(make_status(number, report=report))))
    return assess(statuses).problems


@pytest.mark.parametrize(
    ("digests", "named"),
    [
        (["a", "a", "a"], []),
        ([NO_ENTRIES] * 3, []),
        (["a", None, None], []),
        (["a", "a", None], []),
        (["a", "b", "a"], ["pi2"]),
        ([NO_ENTRIES, "a", "a"], ["pi1"]),
        ([NO_ENTRIES, NO_ENTRIES, "a"], ["pi3"]),
        (["a", None, "b"], ["pi1", "pi3"]),
        (["a", "b", "c"], ["pi1", "pi2", "pi3"]),
    ],
)
def test_the_boards_outside_the_majority_are_named(digests, named):
    ids = [problem.id for problem in problems_of(digests)]
    assert ids == [f"entries_differ:{name}" for name in named]


def test_the_reason_says_that_the_entries_are_gone():
    (problem,) = problems_of(["a", "a", NO_ENTRIES])
    assert problem.reason.startswith("pi3 has no services or jobs, unlike pi1 and pi2")


def test_a_single_check_by_hand_names_no_board():
    assert problems_of(["a", "a", "b"], written_us_ago=-1) == ()


def test_the_report_carries_the_digest_and_an_older_one_has_none(tmp_path):
    file = tmp_path / "report.json"
    write_report(file, Report(ReportStatus(entries_digest="a")))
    assert read_report(file).status == ReportStatus(entries_digest="a")
    values = json.loads(file.read_text())
    del values["entries_digest"]
    file.write_text(json.dumps(values))
    assert read_report(file).status == ReportStatus()


def test_entries_without_their_units_are_named(path, tmp_path, monkeypatch):
    monkeypatch.setattr(unit_files, "DIRECTORY", tmp_path)
    for entry in read_entries(path):
        for name, text in unit_files.wanted_files(entry, "pi3", "wired").items():
            (tmp_path / name).parent.mkdir(exist_ok=True)
            (tmp_path / name).write_text(text)
    assert unit_problems(path, "pi3") == []
    (tmp_path / unit_files.Units("mosquitto").guard).unlink()
    (problem,) = unit_problems(path, "pi3")
    assert problem.id == "entries_not_installed:pi3"
    assert problem.reason.endswith("for mosquitto")
