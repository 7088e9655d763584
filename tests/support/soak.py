"""Divide the cases of a test between CI and `make soak`."""

from collections.abc import Container, Iterable

import pytest


def soak_except(kept: Container[object], cases: Iterable[object]) -> list[object]:
    """Return the cases for `parametrize`. Those that are not in `kept` are marked soak."""
    return [case if case in kept else pytest.param(case, marks=pytest.mark.soak) for case in cases]
