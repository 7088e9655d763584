"""The built algorithm decides on MicroPython as its sources do on CPython; see scenario.py."""

import ast
import builtins
import json
import os
import subprocess
import sys
from itertools import zip_longest
from pathlib import Path

import coverage
import pytest

from firmware.build import BuildError, build
from firmware.build.modules import ALGORITHM, DEVICE, lowered_modules
from tests import ROOT
from tests.integration.firmware.sources import copy_sources

SCENARIO = Path(__file__).with_name("scenario.py")
# Of about 2,000. Which rare lines the seeds reach varies a little with every change.
MAX_UNREACHED_STATEMENTS = 20
BUILTIN_TYPES = "int, float, str, bytes, bytearray, memoryview, tuple, list, dict, set"


def first_difference(micropython, root, folder, seeds, scratch):
    """Run the scenario on both at once, and return where their texts differ first, or "".

    CPython writes its coverage to `scratch`.
    """
    measure = ["-m", "coverage", "run", f"--rcfile={os.devnull}", "--include=raftpi/raft/*"]
    commands = {
        "CPython": [sys.executable, *measure, f"--data-file={scratch / 'coverage'}"],
        "MicroPython": [micropython],
    }
    environment = {"PYTHONPATH": str(root), "MICROPYPATH": str(folder / "lib")}
    processes = []
    try:
        for name, command in commands.items():
            with (scratch / name).open("wb") as text:
                arguments = [*command, SCENARIO, *map(str, seeds)]
                processes.append(
                    subprocess.Popen(arguments, cwd=root, env=environment, stdout=text, stderr=text)
                )
        status, _ = [process.wait() for process in processes]
    finally:
        for process in processes:
            process.kill()
            process.wait()

    expected, found = [(scratch / name).read_text().splitlines() for name in commands]
    assert status == 0, "\n".join(expected[-20:])
    for number, (line, other) in enumerate(zip_longest(expected, found)):
        if line != other:
            shown = "\n".join(
                found[number : number + 15] if "Traceback" in str(other) else [str(other)]
            )
            return f"line {number + 1}\nCPython: {line}\nMicroPython: {shown}"
    return ""


@pytest.fixture(scope="module")
def compared(micropython, built, tmp_path_factory):
    scratch = tmp_path_factory.mktemp("scenario")
    return first_difference(micropython, ROOT, built, range(1, 21), scratch), scratch / "coverage"


@pytest.fixture(scope="module")
def modules():
    return lowered_modules(ROOT, (DEVICE,))


@pytest.mark.slow
def test_twenty_seeds_give_the_same_decisions(compared):
    difference, _ = compared
    assert not difference, difference


@pytest.mark.slow
def test_the_scenario_reaches_every_function_and_nearly_every_line(compared, modules):
    measured = coverage.Coverage(data_file=compared[1], config_file=False)
    measured.load()
    unreached, uncalled = [], []
    for module in modules:
        if not module.name.startswith(f"{ALGORITHM}."):
            continue
        path = str(ROOT / module.path)
        _, statements, _, missing, _ = measured.analysis2(path)
        kept = {function.name for function in functions_in(module.source)}
        for function in functions_in(Path(path).read_text()):
            body = range(function.body[0].lineno, function.end_lineno + 1)
            if function.name in kept:
                unreached += [f"{module.path}:{line}" for line in body if line in missing]
                if not set(statements).intersection(body).difference(missing):
                    uncalled.append(f"{module.path}: {function.name}")
    assert not uncalled, f"{SCENARIO.name} must call these too"
    assert len(unreached) <= MAX_UNREACHED_STATEMENTS, "\n".join(unreached)


def test_no_line_uses_a_builtin_or_method_that_micropython_lacks(micropython, modules):
    """Unlike the scenario, this also holds for lines that no test reaches."""
    assert missing_names(micropython, modules) == []


def test_the_algorithm_has_no_floats_but_the_random_number(modules):
    """A chip computes with 24 bits, and the unix port with 53, so the scenario would not notice.

    The random number only scales a span of time, which is then added to the time as an integer.
    """
    found = [
        f"{module.path}: {ast.unparse(node)}"
        for module in modules
        if module.name.startswith(ALGORITHM)
        for node in ast.walk(ast.parse(module.source))
        if isinstance(getattr(node, "op", None), ast.Div)
        or isinstance(getattr(node, "value", None), float)
        or getattr(node, "id", "") == "float"
    ]
    assert found == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "old", "new", "symptom"),
    [
        ("log.py", "sum(map(len, commands))", "sum(map(len, commands), start=0)", "TypeError"),
        ("configuration.py", "count // 2 + 1", "count // 2 + (1).bit_count()", "AttributeError"),
        # MicroPython has no step in the slice of a tuple.
        ("election.py", "in state.cluster.voters():", "in state.cluster.voters()[::-1]:", "step=1"),
        ("log.py", "tuple(taken)", "(*taken,)", "raftpi/raft/log.py:"),
    ],
)
@pytest.mark.soak
def test_a_change_that_only_cpython_runs_well_is_noticed(
    micropython, tmp_path, file, old, new, symptom
):
    root = copy_sources(tmp_path / "sources")
    path = root / "raftpi/raft" / file
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))
    try:
        build(tmp_path / "built", root=root)
    except BuildError as error:
        noticed = str(error)
    else:
        noticed = first_difference(micropython, root, tmp_path / "built", [1], tmp_path)
    assert symptom in noticed


@pytest.mark.soak
def test_a_missing_method_is_noticed_in_a_line_that_never_runs(micropython, tmp_path):
    root = copy_sources(tmp_path)
    with (root / "raftpi/raft/log.py").open("a") as file:
        file.write("if not FREED_COUNT:\n    ascii('name'.removeprefix('n'))\n")
    assert missing_names(micropython, lowered_modules(root, (DEVICE,))) == [
        "raftpi/raft/log.py: ascii",
        "raftpi/raft/log.py: removeprefix",
    ]


def functions_in(source):
    return [node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.FunctionDef)]


def missing_names(micropython, modules):
    """Return the uses of builtins, and of methods of builtin types, that only CPython has."""
    names = f"[dir(one) for one in (builtins, {BUILTIN_TYPES})]"
    code = f"import builtins, json; print(json.dumps({names}))"
    functions, *methods = json.loads(subprocess.check_output([micropython, "-c", code]))
    own_methods = [dir(getattr(builtins, name)) for name in BUILTIN_TYPES.split(", ")]
    missing_functions = set(dir(builtins)).difference(functions)
    missing_methods = set().union(*own_methods).difference(*methods)

    nodes = [(one.path, node) for one in modules for node in ast.walk(ast.parse(one.source))]
    for _, node in nodes:
        is_assigned = isinstance(getattr(node, "ctx", None), ast.Store)
        for field in ("name", "arg", *(("id", "attr") if is_assigned else ())):
            missing_functions.discard(getattr(node, field, ""))
            missing_methods.discard(getattr(node, field, ""))
    return sorted(
        f"{path}: {name}"
        for path, node in nodes
        for field, missing in (("id", missing_functions), ("attr", missing_methods))
        if (name := getattr(node, field, "")) in missing and not name.startswith("__")
    )
