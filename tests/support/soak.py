"""Divide the cases of a test between CI, `make soak`, and `make soak SOAK=full`."""

import os
from collections.abc import Container, Iterable
from typing import TypeVar

import pytest

T = TypeVar("T")

_SOAK = os.environ.get("SOAK", "").lower()
if _SOAK not in ("", "full"):
    raise pytest.UsageError(f"SOAK can only be `full`, not {_SOAK!r}")


def soak_size(usual: T, *, full: T) -> T:
    """Return the seeds, rounds or seconds of a soak test: `full` with SOAK=full, else `usual`."""
    return full if _SOAK else usual


def soak_except(kept: Container[object], cases: Iterable[object]) -> list[object]:
    """Return the cases for `parametrize`. Those that are not in `kept` are marked soak."""
    return [case if case in kept else pytest.param(case, marks=pytest.mark.soak) for case in cases]
