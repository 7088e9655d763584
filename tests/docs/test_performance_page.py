"""The manual shows the results that are committed for this version, and no others."""

import json

import pytest

import raftpi
from bench import report, results


@pytest.mark.parametrize("page", report.PAGES, ids=lambda page: page.name)
def test_the_table_is_that_of_the_results(page) -> None:
    text = page.read_text()
    assert report.with_table(text, report.table(report.PAGES[page])) == text


def test_the_page_names_the_versions_that_were_measured() -> None:
    versions = json.loads(results.CURRENT.read_text())["versions"]
    assert versions["raftpi"] == raftpi.__version__
    page = (report.ROOT / "docs" / "PERFORMANCE.md").read_text()
    for name in ("raftpi", "etcd"):
        assert f"{name} {versions[name]}" in page


def test_a_row_has_two_digits_and_marks_the_better_value(monkeypatch) -> None:
    rows = [
        {"work": "put_256B_1c_p50", "unit": "us", "raftpi": 1263, "etcd": 855.0},
        {"work": "puts_1280B_500c", "unit": "1/s", "raftpi": 13672, "etcd": 4720},
    ]
    monkeypatch.setattr(results, "read", lambda: rows)
    assert report.table(row["work"] for row in rows)[2:] == [
        "| one write | 1.3 ms | **0.85 ms** |",
        "| writes per second, 500 clients | **14,000** | 4,700 |",
    ]
