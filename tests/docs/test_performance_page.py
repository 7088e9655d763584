"""The manual shows the results that are committed for this version, and no others."""

import pytest

import raftpi
from bench import report, results


@pytest.mark.parametrize("page", report.PAGES, ids=lambda page: page.name)
def test_the_table_is_that_of_the_results(page) -> None:
    assert report.updated(page) == page.read_text()


def test_the_page_names_the_versions_that_were_measured() -> None:
    versions = results.read()["versions"]
    assert versions["raftpi"] == raftpi.__version__
    page = (report.ROOT / "docs" / "PERFORMANCE.md").read_text()
    for name in ("raftpi", "etcd"):
        assert f"{name} {versions[name]}" in page


def test_a_table_has_medians_ratios_the_better_value_and_elections() -> None:
    def rounds(*values, elections=0):
        return {"value": values, "elections": [elections]}

    found = {
        "put": {"raftpi": rounds(9, 1.263, 1), "etcd": rounds(0.851)},
        "puts500": {"raftpi": rounds(13672, elections=2), "etcd": rounds(4720)},
    }
    assert report.table({"board": found}, ["board"], list(found))[2:] == [
        "| one write | 1.3 ms | **0.85 ms** | 1.5 |",
        "| writes per second, 500 clients | **14,000** | 4,700 | 2.9 |",
        "",
        "Unplanned elections, after which a row was repeated: "
        "raftpi 2 (board profile, writes per second, 500 clients).",
    ]
