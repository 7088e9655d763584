"""Every Python block of every page runs against a real cluster, and imports only what users do."""

import ast
import asyncio
import os
import re
import subprocess
import sys
import textwrap
from concurrent.futures import ThreadPoolExecutor, wait
from unittest import mock

import pytest

from raftpi.client import AsyncClient, Client
from raftpi.errors import RaftpiError
from raftpi.testing.environment import direct_to
from raftpi.testing.nodes import Nodes
from tests import ROOT
from tests.project.docs.blocks import blocks
from tests.unit.testing.test_plugin import EXAMPLE as RUN_BY_PYTEST

PAGES = sorted(
    path.relative_to(ROOT).as_posix()
    for pattern in ("*.md", "docs/**/*.md", "examples/**/*.md", "ansible/**/*.md", "bench/*.md")
    for path in ROOT.glob(pattern)
)
BLOCKS = {
    f"{page}:{number}": block
    for page in PAGES
    for number, block in enumerate(blocks(page, "python"), start=1)
}
# tests/integration/firmware runs this block, on MicroPython.
(FOR_MICROPYTHON,) = blocks("docs/MICROCONTROLLERS.md", "python")
# test_coordination_page.py runs these programs, which end only by a signal.
ENDLESS_PROGRAMS = blocks("docs/COORDINATION.md", "python", "Client() as client")
RUN_ELSEWHERE = (RUN_BY_PYTEST, FOR_MICROPYTHON, *ENDLESS_PROGRAMS)
# test_readme_program.py runs this block, which never ends.
(CONTROLLER,) = blocks("README.md", "python")
RUN_HERE = [name for name, code in BLOCKS.items() if code not in (*RUN_ELSEWHERE, CONTROLLER)]
NEEDS_ASYNC_CLIENT = re.compile(r"^async (with|for) ", re.MULTILINE)
PROGRAMS = {
    path.relative_to(ROOT).as_posix(): path.read_text(encoding="utf-8")
    for path in sorted((ROOT / "examples").glob("*/*"))
    if path.is_file() and (path.suffix == ".py" or re.match(rb"#!.*python", path.read_bytes()))
}
# Blocks with these calls go on until their client is closed.
ENDLESS = re.compile(r"\.(watch|observe|check|wait_lost)\(")
# The blocks of API.md that are directly followed by their output.
API_OUTPUTS = dict(
    re.findall(
        r"```python\n([^`]*)```\n\n```text\n([^`]*)```", (ROOT / "docs/API.md").read_text("utf-8")
    )
)
# What a block with this text must print.
PRINTED = {
    '"- revision"': r"hello - revision \d+\n",
    'watch("room/")': r"room/bath.* .*22\.5",
    ".observe()": r"nobody\n",
}


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    nodes = Nodes(tmp_path_factory.mktemp("examples"))
    with mock.patch.dict(os.environ):
        direct_to(nodes)
        yield nodes
    nodes.close()


def usual_lines(statements):
    """Return the lines of the statements that run without an error, a call or a condition."""
    lines = set()
    for one in statements:
        if not isinstance(getattr(one, "value", None), ast.Constant):  # `...`
            lines.add(one.lineno)
        if isinstance(one, ast.For | ast.While | ast.With | ast.Try):
            lines |= usual_lines(one.body)
    return lines


def run_until_all_lines_have_run(code, client):
    missing = usual_lines(ast.parse(code).body)

    def trace(frame, _event, _argument):
        if frame.f_code.co_filename != "<block>":
            return None
        missing.discard(frame.f_lineno)
        return trace

    def run():
        sys.settrace(trace)
        exec(compile(code, "<block>", "exec"), {"client": client})

    with ThreadPoolExecutor(1) as thread, client:
        running = thread.submit(run)
        while not wait([running], 0.1).done and missing:
            client.put("room/bath", "22.5")
        has_ended_early = running.done()
    if has_ended_early or not isinstance(running.exception(), RaftpiError):
        running.result()
    assert not missing


async def run_with_async_client(code):
    """Run a block until it ends or has printed something."""
    async with AsyncClient(timeout_s=30) as client:
        names = {"client": client, "print": mock.Mock(wraps=print)}
        block = compile(code, "<block>", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
        running = asyncio.create_task(eval(block, names))
        while not running.done() and not names["print"].called:
            await client.put("room/bath", "22.5")
        if not running.cancel():
            running.result()


@pytest.mark.parametrize("name", RUN_HERE)
def test_the_block_runs(name, nodes, capsys) -> None:
    code = BLOCKS[name]
    nodes.reset()
    with Client(timeout_s=30) as client:
        if name.startswith("docs/HISTORY.md"):  # as the commands before it on that page do
            client.put("heating", "21")
        if NEEDS_ASYNC_CLIENT.search(code):
            asyncio.run(run_with_async_client(code))
        elif ENDLESS.search(code):
            run_until_all_lines_have_run(code, client)
        else:
            exec(code, {"client": client, "__name__": "__main__"})
    printed = capsys.readouterr().out
    for text, expected in PRINTED.items():
        assert text not in code or re.search(expected, printed)
    assert printed == API_OUTPUTS.get(code, printed)


def as_program(code):
    """Return a block with the `client` that its page assumes."""
    if NEEDS_ASYNC_CLIENT.search(code):
        head = "async def main(client: raftpi.client.AsyncClient):"
        return f"import raftpi.client\n{head}\n{textwrap.indent(code, '    ')}"
    return f"import raftpi.client\nclient = raftpi.client.Client()\n{code}"


@pytest.mark.slow
def test_the_types_of_all_blocks_are_right(tmp_path) -> None:
    # The mistake shows that mypy sees the types of the client.
    for name, code in (BLOCKS | {"mistake": 'client.get("key").text'}).items():
        if code != FOR_MICROPYTHON:  # its client has no types
            (tmp_path / (re.sub(r"\W", "_", name) + ".py")).write_text(as_program(code), "utf-8")
    options = ["--config-file=", "--check-untyped-defs", "--follow-imports=silent"]
    result = subprocess.run(
        [sys.executable, "-m", "mypy", *options, "."],
        cwd=tmp_path,
        env=os.environ | {"MYPYPATH": str(ROOT)},
        capture_output=True,
        text=True,
    )
    errors = re.findall(r"^(\S+):\d+: error: .*\[(.*)\]$", result.stdout, re.MULTILINE)
    assert errors == [("mistake.py", "union-attr")], result.stdout + result.stderr


def test_no_block_is_overlooked() -> None:
    fences = [
        fence
        for page in PAGES
        for fence in re.findall(r"(?im)^[ >]*(?:```|~~~) *py", (ROOT / page).read_text("utf-8"))
    ]
    # test_coordination_page.py runs the sessions.
    assert len(fences) == len(BLOCKS) + len(blocks("docs/COORDINATION.md", "pycon"))
    assert API_OUTPUTS
    assert set(API_OUTPUTS) <= set(BLOCKS.values())
    assert all(any(text in code for code in BLOCKS.values()) for text in PRINTED)


def test_examples_import_only_the_client_and_its_errors() -> None:
    wrong = []
    for name, code in (BLOCKS | PROGRAMS).items():
        for one in ast.walk(ast.parse(code)):
            modules = [alias.name for alias in one.names] if isinstance(one, ast.Import) else []
            modules += [one.module] if isinstance(one, ast.ImportFrom) else []
            ours = {module for module in modules if module.split(".")[0] == "raftpi"}
            wrong += [(name, module) for module in ours - {"raftpi.client", "raftpi.errors"}]
    assert wrong == []


def test_each_program_in_examples_is_known_to_a_test() -> None:
    tests = [path.read_text(encoding="utf-8") for path in (ROOT / "tests").rglob("*.py")]
    assert len(PROGRAMS) >= 3
    for name in PROGRAMS:
        _, folder, file = name.split("/")
        assert any(re.search(rf"examples\W+{folder}", text) and file in text for text in tests), (
            name
        )
