import os
import sys
from pathlib import Path

import pytest

from firmware.build import build


@pytest.fixture(scope="session")
def micropython():
    """The path of a 32-bit MicroPython."""
    if os.environ.get("MICROPYTHON") == "none":
        pytest.skip("MICROPYTHON=none")
    path = Path(sys.prefix, "bin", "micropython")
    if not path.exists():
        pytest.fail("MicroPython is missing. Run: make micropython-environment", pytrace=False)
    return path


@pytest.fixture(scope="session")
def built(tmp_path_factory):
    """A folder like dist/firmware, with unix/. Tests share it, and must not change it."""
    target = tmp_path_factory.mktemp("firmware")
    build(target, unix=True)
    return target
