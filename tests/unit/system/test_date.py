"""Whether the clock is synchronised."""

import ctypes
import gc

import pytest

from raftpi.system import date


@pytest.mark.parametrize(
    ("result", "error_us", "expected"),
    [(0, 500_000, True), (5, 16_000_000, False), (-1, 0, False)],
    ids=["corrected", "not corrected", "forbidden to ask"],
)
def test_the_kernel_decides(monkeypatch, result, error_us, expected):
    def ntp_adjtime(pointer):
        assert pointer._obj.modes == 0
        pointer._obj.maxerror = error_us
        return result

    monkeypatch.setattr(date, "_ntp_adjtime", lambda: ntp_adjtime)
    assert date.current_date().is_synchronised is expected


def test_a_c_library_without_the_call_gives_an_unsynchronised_date(monkeypatch):
    monkeypatch.setattr(ctypes, "CDLL", lambda _: object())
    monkeypatch.setattr(date, "_ntp_adjtime", date._ntp_adjtime.__wrapped__)
    assert date.current_date().is_synchronised is False


def test_asking_again_creates_no_class():
    date.current_date()
    gc.disable()
    try:
        before = ctypes._CFuncPtr.__subclasses__()
        date.current_date()
        assert ctypes._CFuncPtr.__subclasses__() == before
    finally:
        gc.enable()
