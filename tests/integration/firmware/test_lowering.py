"""The build keeps the meaning of a source, or refuses it with file and line."""

import ast
import subprocess
import sys
from textwrap import dedent

import pytest

from firmware.build import BuildError, build
from firmware.build.lowering import lower
from firmware.build.modules import DEVICE, lowered_modules
from tests.integration.firmware.sources import sources_with

IMPORTS = (
    "from collections import deque; from dataclasses import InitVar, dataclass, field, replace; "
    "from enum import Enum, IntEnum, auto; "
    "from typing import TYPE_CHECKING, ClassVar, Final, NamedTuple, "
    "Protocol, TypeAlias, TypeVar, cast\n"
)

PROGRAMS = {
    "fields": """
        FIRST = 4
        @dataclass
        class Point:
            "A docstring."
            count: ClassVar[int] = 2
            STEP = 10
            x: int
            y: int = FIRST + STEP
            "The docstring of a field."
            def moved(self) -> "Point":
                return replace(self, x=self.x + self.STEP)
            shifted = moved
        FIRST = 5
        print(Point(1), Point(1, 2).shifted(), Point.count, Point.y)
    """,
    "keywords": """
        @dataclass(frozen=True, slots=True, kw_only=True)
        class Span:
            low: int = 0
            high: int
            size: int = field(init=False, repr=False, compare=False)
            def __post_init__(self) -> None:
                object.__setattr__(self, "size", self.high - self.low)
        @dataclass(kw_only=True)
        class Empty:
            "No fields."
        print(Span(high=3), replace(Span(high=3), low=1).size, Empty(), Empty() == Empty())
        try:
            Span(1, 2)
        except TypeError:
            print("refused")
    """,
    "equality": """
        @dataclass(frozen=True)
        class A:
            x: object
        @dataclass(frozen=True)
        class B:
            x: object
        class Child(A):
            pass
        @dataclass(frozen=True)
        class Own:
            x: int
            def __eq__(self, other: object) -> bool:
                return True
            def __hash__(self) -> int:
                return 7
        print(A(1) == A(1), A(1) != A(1), A(1) != A(2), A(1) == B(1), A(1) == Child(1), A(1) == 1)
        print({A((1, A(2))): "found"}[A((1, A(2)))], A(1) in [A(2), A(1)], Child(1))
        print(Own(1) == Own(2), Own(1) != Own(2), hash(Own(1)))
    """,
    "enums": """
        class Color(Enum):
            "A docstring."
            RED = 0
            GREEN = "g"
            @property
            def is_red(self) -> bool:
                return self is Color.RED
            def other(self) -> "Color":
                return Color.GREEN if self.is_red else Color.RED
        print(Color(0), Color(Color.RED), [Color("g")], f"{Color.RED}", Color.RED.other().name)
        print(Color.RED == 0, bool(Color.RED), type(Color.RED) is Color, {Color.RED: 1}[Color(0)])
        print([color.value for color in Color], len(Color), tuple(Color))
        try:
            Color(5)
        except ValueError as error:
            print(error)
    """,
    "queues": """
        queue: deque[int] = deque([1, 2])
        queue.append(3)
        print(queue.popleft(), queue[0], len(queue), list(queue), bool(queue))
        queue.clear()
        print(bool(queue))
    """,
    "types": """
        from collections.abc import Callable
        if TYPE_CHECKING:
            import pathlib
        else:
            print("running")
        class Clock(Protocol):
            def now(self) -> int: ...
        T = TypeVar("T")
        Number = int | float
        Send = Callable[[bytes], None]
        Name: TypeAlias = str
        READ: Final = 1
        BOTH = READ | 2
        def first(one: T, *more: Clock, last: Number = 0, **named: Send) -> T:
            "Only a docstring and an annotation before the result."
            unset: Name
            try:
                return cast(T, one)
            finally:
                ...
        print(first(BOTH))
    """,
    "texts": """
        names, width = ["a", "é"], 3
        print(f"{{{', '.join(names)}}} {names[0]!r:>5} {width:03d} {width=} {f'{width}'}'\\"\\n")
    """,
}


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    root = tmp_path_factory.mktemp("programs")
    sources_with(root, **{name: IMPORTS + dedent(text) for name, text in PROGRAMS.items()})
    build(root / "built", root=root)
    return root


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_prints_the_same_on_both(micropython, programs, name):
    code = ["-c", f"import {DEVICE}.{name}"]
    expected = subprocess.check_output([sys.executable, "-S", "-Xutf8", *code], cwd=programs)
    assert expected
    assert subprocess.check_output([micropython, *code], cwd=programs / "built/lib") == expected


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("@dataclass\nclass A:\n x: list = field(default_factory=list) #!", "only field("),
        ("@dataclass\nclass A:\n x: int = field(compare=False) #!", "only field("),
        ("@dataclass\nclass A:\n x: InitVar[int] #!", "InitVar"),
        ("@dataclass(order=True) #!\nclass A: pass", "order=True"),
        ("@dataclass(eq=False) #!\nclass A: pass", "eq=False"),
        ("class A: pass\n@dataclass\nclass B(A): pass #!", "no base class"),
        ("@dataclass\nclass A: #!\n def __init__(self): pass", "own __init__"),
        ("class A(Enum):\n X = auto() #!", "literal"),
        ("class A(Enum):\n X = 1\n Y = 1 #!", "value of its own"),
        ("class A(Enum):\n def _missing_(cls): pass #!", "ordinary methods"),
        ("class A(str, Enum): pass #!", "no other base"),
        ("class A(IntEnum): pass #!", "IntEnum does not exist"),
        ("class A(Enum):\n X = 1\nA['X'] #!", "indexed"),
        ("class A(Enum):\n X = 1\nA.X in A #!", "enum"),
        ("class A(Enum):\n X = 1\nA.__members__ #!", "__members__"),
        ("class A(Enum): ...\nclass B(A): #!\n X = 1", "from another enum"),
        ("class A(NamedTuple): pass #!", "NamedTuple does not exist"),
        ("class A(Protocol): pass\nclass B(A): pass #!", "A does not exist"),
        ("deque((), 4) #!", "limit"),
        ("deque().appendleft(1) #!", "appendleft"),
        ("Number = int | float\nisinstance(1, Number) #!", "Number does not exist"),
        ("isinstance(1, int | float) #!", "tuple"),
        ("from firmware.device.other import Number #!\nprint(Number)", "Number does not exist"),
        ("from firmware.device import other\nother.Number #!", "Number does not exist"),
        ("def search(raft):\n return raft.copy() #!", "for the search"),
        ("f'{1:{2}}' #!", "computed"),
        ("import dataclasses #!", "from dataclasses import"),
        ("from . import other #!", "full name"),
        ("import raftpi.client #!", "raftpi.client does not exist"),
        ("def broken(: #!", "syntax"),
        ('def f():\n """Two\n lines."""\n\n return [*f] #!', "MicroPython says"),
    ],
)
def test_what_cannot_be_translated_is_refused_with_its_line(tmp_path, source, reason):
    source = IMPORTS + source
    line = source[: source.index("#!")].count("\n") + 1
    sources_with(tmp_path, wrong=source, other="Number = int | float")
    with pytest.raises(BuildError) as raised:
        build(tmp_path / "built", root=tmp_path)
    assert str(raised.value).startswith(f"firmware/device/wrong.py:{line}: ")
    assert reason in str(raised.value)
    assert not (tmp_path / "built").exists()


def test_an_import_for_annotations_is_removed_and_any_other_stays(tmp_path):
    source = "import a, b\nfrom c import D, E\ndef f(d: D, e: a.A) -> None: print(E)"
    (module,) = lowered_modules(sources_with(tmp_path, one=source), (DEVICE,))[2:]
    assert module.source.splitlines()[:2] == ["import b", "from c import E"]


def test_only_the_methods_of_the_search_are_dropped(tmp_path):
    source = "class A:\n def copy(self): return 1\n def key(self, number): return 2\n"
    sources_with(tmp_path, one=f"import raftpi.raft\n{source}")
    (tmp_path / "raftpi/raft").mkdir()
    (tmp_path / "raftpi/raft/__init__.py").write_text(source)
    lowered = {module.name: module.source for module in lowered_modules(tmp_path, (DEVICE,))}
    assert "def copy" in lowered["firmware.device.one"]
    assert "def copy" not in lowered["raftpi.raft"]
    assert "def key" in lowered["raftpi.raft"]


def test_a_traceback_names_the_line_of_the_source(micropython, tmp_path):
    source = IMPORTS + dedent(PROGRAMS["keywords"] + PROGRAMS["types"]) + "raise KeyError"
    build(tmp_path / "built", root=sources_with(tmp_path, failing=source))
    command = [micropython, "-c", f"import {DEVICE}.failing"]
    result = subprocess.run(command, cwd=tmp_path / "built/lib", capture_output=True, text=True)
    assert f'"failing.py", line {len(source.splitlines())},' in result.stderr


def test_a_constant_that_no_other_module_names_counts_as_private():
    tree = ast.parse("A = 1\nB = 2\nc = 3\nfound = (A, B, c)")
    assert lower(tree, enums=(), drop_search_methods=False, unshared={"A", "c"}) == {"A"}
    names = {}
    exec(ast.unparse(tree), names)
    assert names["found"] == (1, 2, 3)


def test_only_a_private_constant_that_is_bound_once_loses_its_name():
    tree = ast.parse("_A = 1\n_B = 2\n_B += 1\n_C = 4\nD = 5\nf = lambda _C: (_A, _B, _C, D)")
    assert lower(tree, enums=(), drop_search_methods=False) == {"_A"}
    names = {}
    exec(ast.unparse(tree), names)
    assert "_A" not in names and names["f"](9) == (1, 3, 9, 5)
