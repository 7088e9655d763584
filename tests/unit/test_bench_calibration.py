"""The benchmark's slow cores have the same speed on every machine."""

from itertools import accumulate
from types import SimpleNamespace

import pytest

from bench import calibration, on_a_board, report, results
from tests import ROOT


def test_one_disturbed_repetition_does_not_count(monkeypatch):
    monkeypatch.setattr(calibration, "REPEAT_COUNT", 3)
    readings = accumulate([0, 0.02, 0, 0.5, 0, 0.03])
    assert calibration.measure_work_s(readings.__next__) == pytest.approx(0.03)


@pytest.mark.parametrize(
    ("work_ms", "speed", "factors"),
    [(11, 1, (4, 12)), (22, 1, (2, 6)), (5.5, 1, (8, 24)), (22, 0.4, (5, 15))],
)
def test_a_slower_machine_gets_smaller_factors(monkeypatch, work_ms, speed, factors):
    monkeypatch.setattr(calibration, "measure_work_s", lambda: work_ms / 1000)
    given = []
    boards = SimpleNamespace(slow_down=lambda *both: given.append(both))
    assert on_a_board.calibrate([boards, boards], speed) == pytest.approx(work_ms)
    assert given == [pytest.approx(factors)] * 2


def test_a_machine_cannot_simulate_a_faster_core():
    with pytest.raises(
        calibration.MachineTooSlow, match=r"needs 50\.0 ms .* a core that needs 44\.0 ms"
    ):
        calibration.own_factor(4, 0.05)


def test_a_slow_machine_leaves_the_rows_out_and_says_so(monkeypatch, capsys):
    monkeypatch.setattr(calibration, "measure_work_s", lambda: 0.05)
    monkeypatch.setattr(on_a_board, "parse", lambda _: SimpleNamespace(slow_cores=1, store=True))
    monkeypatch.setattr(on_a_board, "measure", lambda _: on_a_board.calibrate([], 1))
    on_a_board.main()
    assert "are left out: this machine needs 50.0 ms" in capsys.readouterr().out


def test_the_pages_mark_the_rows_that_a_slow_machine_left_out(monkeypatch):
    stored = results.read()
    for profile in (report.SLOW_BOARD, report.SLOWER_BOARD):
        stored["results"].pop(profile, None)
    monkeypatch.setattr(results, "read", lambda: stored)
    performance, readme = map(report.updated, report.PAGES)
    assert "| one write on a Zero 2 W, simulated | not measured | not measured | |" in readme
    assert performance.count("| not measured | not measured |") == 4
    assert report.TOO_SLOW in performance
    assert "the machine needed" not in performance


def test_the_page_says_how_its_figures_were_calibrated():
    figures = {"work_ms": [12, 11, 19]}
    found = {report.SLOW_BOARD: {"get": {"raftpi": figures}}, report.SLOWER_BOARD: {}}
    [note] = report.calibration_note(found)
    assert note.endswith("needed 12 ms (11 to 19).")


def test_the_page_states_the_work():
    page = (ROOT / "docs/PERFORMANCE.md").read_text(encoding="utf-8")
    assert f"formats {calibration.KEY_COUNT:,} keys" in page
    assert f"{calibration.PASS_COUNT} times over" in page
