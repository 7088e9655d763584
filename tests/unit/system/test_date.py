"""Whether the clock is synchronised."""

from types import SimpleNamespace

import pytest

from raftpi.system import date


@pytest.mark.parametrize(
    ("result", "error_us", "has_file", "expected"),
    [
        (0, 500_000, False, True),
        (5, 16_000_000, True, False),
        (-1, 0, True, True),
        (-1, 0, False, False),
    ],
)
def test_the_kernel_decides_unless_it_may_not_be_asked(
    monkeypatch, tmp_path, result, error_us, has_file, expected
):
    def ntp_adjtime(pointer):
        assert pointer._obj.modes == 0
        pointer._obj.maxerror = error_us
        return result

    monkeypatch.setattr("ctypes.CDLL", lambda _: SimpleNamespace(ntp_adjtime=ntp_adjtime))
    monkeypatch.setattr(date, "TIMESYNCD_FILE", tmp_path if has_file else tmp_path / "missing")
    assert date.current_date().is_synchronised is expected
