"""The README's commands, a watch and a lock work with the newest Python, as conda-forge builds it.

That build lacks system calls which Debian's has. scripts/conda_python.sh installs it.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.project.wheel.built import copy_tree, run

pytestmark = pytest.mark.slow

CONDA = Path(sys.prefix) / "conda"
# These run after a node was killed, so the two others must both store each write.
WHILE_IT_RUNS = """
python -c '
import subprocess
with subprocess.Popen(["python", "-u", "example.py"], stdout=subprocess.PIPE, text=True) as example:
    try:
        print("example:", next(line for line in example.stdout if "waiting" not in line))
    finally:
        example.terminate()
command = ["raftpi", "watch", "room/", "--after", "0"]
with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as watch:
    try:
        next(line for line in watch.stdout if "21.5" in line)
        subprocess.run(["raftpi", "lock", "pump", "raftpi", "put", "room/attic", "73.5"], check=True)
        print("watched:", next(line for line in watch.stdout if "73.5" in line))
    finally:
        watch.terminate()
'
raftpi cluster start 1
raftpi backup keys.jsonl.gz
"""  # noqa: E501


def blocks(readme: str, heading: str, language: str) -> str:
    """Return the code of this language in a section."""
    section = readme.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return "".join(re.findall(rf"^```{language}\n(.*?)^```", section, re.M | re.S))


def test_the_commands_of_the_readme_a_watch_and_a_lock(tmp_path: Path) -> None:
    assert CONDA.is_dir(), "run: make conda-environment"
    clone = copy_tree(tmp_path / "clone")
    readme = (clone / "README.md").read_text()
    heading = "Run a cluster on your computer"
    (clone / "example.py").write_text(blocks(readme, heading, "python"))
    commands = blocks(readme, heading, "console")
    *first, clean = re.findall(r"^\$ (.*)", commands, re.M)
    assert clean.startswith("raftpi cluster clean")
    script = "\n".join(
        [blocks(readme, "Install", "sh"), "python -VV", *first, WHILE_IT_RUNS, clean]
    )
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    environment["PATH"] = f"{CONDA}/bin:{os.defpath}"
    # pip compiles every module of every package otherwise, which takes half of the time.
    environment["PIP_NO_COMPILE"] = "0"
    try:
        output = run(["sh", "-ec", script], cwd=clone, env=environment)
    finally:
        if (clone / "raftpi-cluster").exists():
            subprocess.run([".venv/bin/raftpi", "cluster", "clean"], cwd=clone, check=False)
    newest = re.findall(r"Python 3\.11 to (3\.\d+)", readme)[0]
    assert re.search(rf"^Python {newest}\.\d+ \| packaged by conda-forge", output, re.M)
    assert "example: {'room/attic': '21.5'}" in output
    assert re.search(r"^watched: .*room/attic.*73\.5", output, re.M)
    assert "keys.jsonl.gz: 1 key of revision" in output
    assert not re.search("Traceback|Warning", output)
