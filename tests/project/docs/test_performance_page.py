"""The manual shows the results that are committed, and no others."""

import re

import pytest

import raftpi
from bench import on_a_board, report, results
from bench.rows import PROFILES


@pytest.mark.parametrize("page", report.PAGES, ids=lambda page: page.name)
def test_the_table_is_that_of_the_results(page) -> None:
    assert report.updated(page) == page.read_text()


def test_the_page_names_the_versions_that_were_measured() -> None:
    versions = results.read()["versions"]
    # Until a version is released, the figures may be those of the release before it.
    released = re.findall(r"^## ([\d.]+)$", (report.ROOT / "CHANGELOG.md").read_text(), re.M)
    allowed = {raftpi.__version__, released[0]}
    assert versions["raftpi"] in allowed
    page = (report.ROOT / "docs" / "PERFORMANCE.md").read_text()
    for name in ("raftpi", "etcd"):
        assert f"{name} {versions[name]}" in page


@pytest.mark.parametrize("row", ["loss", "hand-over"])
def test_a_row_with_much_loss_has_nine_rounds(row) -> None:
    for figures in results.read()["results"]["card"][row].values():
        assert len(figures["value"]) + len(figures.get("failures", [])) >= 9


def test_the_pages_show_every_row_that_is_measured() -> None:
    names = [x[2] for page in report.PAGES for x in report.MARKED.finditer(page.read_text())]
    shown = {(line.profile, line.row) for name in names for line in report.TABLES.get(name, ())}
    compared = {(name, row) for name, profile in PROFILES.items() for row in profile.rows}
    on_boards = {(on_a_board.PROFILE, row) for row in on_a_board.ROWS}
    stored = {(name, row) for name, rows in results.read()["results"].items() for row in rows}
    slow_cores = {one for one in shown if one[0] in (report.SLOW_BOARD, report.SLOWER_BOARD)}
    assert shown - slow_cores <= stored <= shown  # a slow machine cannot simulate these cores
    assert shown >= compared | on_boards


def test_a_table_has_medians_ranges_ratios_elections_and_failures() -> None:
    found = {
        "put": {
            "raftpi": {"value": [9, 1.263, 1], "leader_us": [600] * 3, "elections": [0, 2, 0]},
            "etcd": {"value": [0.851] * 3, "leader_us": [800] * 3},
        },
        "puts500": {"raftpi": {"value": [13672] * 3}, "etcd": {"failures": [1] * 3}},
    }
    assert report.table({"card": found}, [report.PUT, report.PUT_COST, report.PUTS_500])[2:] == [
        "| one write | 1.3 ms (1 to 9) | 0.85 ms | 1.53 |",
        "| leader's processor time for a write, 1 client | 600 µs | 800 µs | 0.75 |",
        "| writes per second, 500 clients | 14,000 | failed |  |",
        "",
        "Unplanned elections, after which a row was repeated: 2 of raftpi in `put`.",
        "",
        "Measurements that failed and are left out: 3 of etcd in `puts500`.",
    ]


def test_two_rounds_are_marked_as_a_trial() -> None:
    found = {"card": {"put": {"raftpi": {"value": [1, 1]}, "etcd": {"value": [1, 1]}}}}
    assert report.table(found, [report.PUT])[-1] == report.TRIAL


def test_a_stored_row_keeps_the_others_that_have_its_conditions(monkeypatch, tmp_path) -> None:
    monkeypatch.setattr(results, "CURRENT", tmp_path / "results.json")
    monkeypatch.setattr(results.etcd, "version", lambda: "3.5")
    old, new = {"etcd": {"value": [1]}}, {"etcd": {"value": [2]}}
    results.write({"card": {"put": old, "read": old}})
    results.write({"card": {"put": new}})
    assert results.read()["results"] == {"card": {"put": new, "read": old}}
    monkeypatch.setattr(results.etcd, "version", lambda: "3.6")
    results.write({"card": {"put": new}})
    assert results.read()["results"] == {"card": {"put": new}}
