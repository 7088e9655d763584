"""Ansible imports installer/rules/ with whatever Python it has, beside no other package."""

import subprocess
import sys

from tests.deployment.ansible.paths import ROLE

LOAD = """\
import runpy, sys
filters = runpy.run_path(sys.argv[1])["FilterModule"]().filters()
print(filters["raftpi_list"]("anna, bert"), "raftpi" in sys.modules)
"""


def test_the_filters_need_only_the_standard_library(tmp_path):
    (tmp_path / "installer.py").write_text("raise SystemExit('the package of that name on PyPI')")
    words = [sys.executable, "-S", "-c", LOAD, str(ROLE / "filter_plugins/raftpi.py")]
    done = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.stdout, done.stderr) == ("['anna', 'bert'] False\n", "")
