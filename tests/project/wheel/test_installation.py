"""The wheel works after an installation with pip and Debian's versions of its dependencies."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Generator
from pathlib import Path

import pytest

from tests.project.wheel.built import ROOT, files_of, pip, run
from tests.project.wheel.interpreters import find_interpreters, packages_for

pytestmark = pytest.mark.slow

INTERPRETERS = find_interpreters()
# These need textual and pytest, which boards do not have.
OPTIONAL = ("raftpi/demo/", "raftpi/testing/")


@pytest.fixture(scope="module", params=sorted(INTERPRETERS))
def programs(
    request: pytest.FixtureRequest, wheel: Path, tmp_path_factory: pytest.TempPathFactory
) -> Path:
    """Install the wheel in a new virtual environment, and return its directory of programs."""
    home = tmp_path_factory.mktemp(f"python{request.param}")
    run([INTERPRETERS[request.param], "-m", "venv", home])
    python = home / "bin" / "python"
    # There is no wheel of msgpack 1.0.3 for these versions. Without its C module, it needs no
    # compiler.
    run(
        [python, "-m", "pip", "-q", "install", *packages_for(request.param), wheel],
        env={**os.environ, "MSGPACK_PUREPYTHON": "1"},
    )
    pip("-q", "check", python=python)
    return home / "bin"


@pytest.fixture
def cluster(programs: Path, tmp_path: Path) -> Generator[Path, None, None]:
    """Start a cluster of one node, and return its directory."""
    folder = tmp_path / "cluster"
    run([programs / "raftpi", "cluster", "start", "--nodes", "1", "--dir", folder])
    yield folder
    run([programs / "raftpi", "cluster", "clean", "--dir", folder])


def test_the_command_prints_its_help(programs: Path) -> None:
    assert "usage: raftpi" in run([programs / "raftpi", "--help"])


def test_every_module_can_be_imported(programs: Path, wheel: Path) -> None:
    names = [
        name
        for name in sorted(files_of(wheel))
        if name.endswith(".py") and not name.startswith(OPTIONAL)
    ]
    modules = [
        name.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
        for name in names
        if not name.endswith("__main__.py")
    ]
    assert "raftpi.raft.raft" in modules
    code = "import importlib, sys; [importlib.import_module(name) for name in sys.argv[1:]]"
    # In another directory than the repository, Python imports the installed package.
    run([programs / "python", "-c", code, *modules], cwd="/")


def test_a_cluster_of_one_node_stores_values(programs: Path, cluster: Path) -> None:
    nodes = json.loads((cluster / "cluster.json").read_text())["nodes"]
    where = ["--endpoints", nodes[0]["client"]]
    assert "committed" in run([programs / "raftpi", "put", "temperature", "72.5", *where])
    assert run([programs / "raftpi", "get", "temperature", *where]).strip() == "72.5"


def test_the_library_has_its_documentation(programs: Path) -> None:
    code = "from raftpi.client import Client; help(Client.put); help('raftpi.errors')"
    output = run([programs / "python", "-c", code], cwd="/")
    assert "revision" in output
    assert "Unavailable" in output


def test_the_dashboards_files_are_installed(programs: Path) -> None:
    code = "from raftpi.web.dashboard_files import DIRECTORY; print(DIRECTORY)"
    installed = Path(run([programs / "python", "-c", code], cwd="/").strip())
    assert installed.is_relative_to(programs.parent.resolve())
    for name in ("page.html", "vendor/uPlot.js"):
        assert (installed / name).read_bytes() == (ROOT / "raftpi/web/static" / name).read_bytes()


def test_a_release_on_a_board_is_compiled(programs: Path, wheel: Path, tmp_path: Path) -> None:
    copy = shutil.copy(wheel, tmp_path)
    release = tmp_path / "release"
    run([programs / "python", ROOT / "ansible/roles/raftpi/files/unpack_release.py", copy, release])
    assert bytecode_path(programs, release).exists()


def bytecode_path(programs: Path, folder: Path) -> Path:
    """Return where Python expects the bytecode of raftpi.raft, if the package is in `folder`."""
    code = f"import sys; sys.path.insert(0, {str(folder)!r}); import raftpi.raft\n"
    code += "print(raftpi.raft.__spec__.cached)"
    return Path(run([programs / "python", "-B", "-c", code], cwd="/").strip())


@pytest.mark.soak
def test_mypy_finds_the_types_of_the_library(programs: Path, tmp_path: Path) -> None:
    program = tmp_path / "program.py"
    program.write_text(
        "from raftpi.client import Client\n"
        "from raftpi.command import Put\n\n"
        "def store(client: Client, command: Put) -> int:\n"
        "    entry = client.get(command.key)\n"
        "    return client.put(command.key, command.value) if entry is None else entry.revision\n\n"
        "def forget(client: Client) -> str:\n"
        '    return client.delete("temperature")\n\n'
        "def count(client: Client) -> str:\n"
        '    return client.update("a", lambda entry: entry or "1").text\n'
    )
    command = [sys.executable, "-m", "mypy", "--strict", "--disallow-any-expr"]
    command += ["--python-executable", str(programs / "python")]
    result = subprocess.run(
        [*command, program.name], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert result.stdout.splitlines() == [
        'program.py:9: error: Incompatible return value type (got "bool", expected "str")  '
        "[return-value]",
        "Found 1 error in 1 file (checked 1 source file)",
    ]
