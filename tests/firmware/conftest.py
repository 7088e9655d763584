import os
import shutil
import sys
from pathlib import Path

import pytest

from firmware.build import build


@pytest.fixture(scope="session")
def micropython():
    """The path of a 32-bit MicroPython."""
    found = shutil.which(os.environ.get("MICROPYTHON") or Path(sys.prefix, "bin", "micropython"))
    if found is None:
        pytest.fail("MicroPython is missing. Run: make micropython-environment", pytrace=False)
    return Path(found).absolute()


@pytest.fixture(scope="session")
def built(tmp_path_factory):
    """A folder like dist/firmware, with unix/. Tests share it, and must not change it."""
    target = tmp_path_factory.mktemp("firmware")
    build(target, unix=True)
    return target
