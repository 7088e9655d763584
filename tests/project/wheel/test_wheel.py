"""The wheel contains the unchanged package, and can be built again with the same result."""

from pathlib import Path

import pytest

from tests.project.wheel.built import build, files_of, run

pytestmark = pytest.mark.slow


def package_in(wheel: Path) -> dict[str, bytes]:
    """Return the files of the package raftpi in the wheel, by path."""
    return {name: text for name, text in files_of(wheel).items() if name.startswith("raftpi/")}


def test_the_wheel_is_for_every_python_3(wheel: Path) -> None:
    assert wheel.name.endswith("-py3-none-any.whl")


def test_the_wheel_contains_all_files_of_the_package(tree: Path, wheel: Path) -> None:
    assert package_in(wheel) == {
        path.relative_to(tree).as_posix(): path.read_bytes()
        for path in (tree / "raftpi").rglob("*")
        if path.is_file()
    }


def test_the_wheel_contains_only_the_package(wheel: Path) -> None:
    assert {name.split("/")[0].split("-")[0] for name in files_of(wheel)} == {"raftpi"}


def test_the_metadata_has_the_license_and_the_readme(wheel: Path) -> None:
    (metadata,) = (text for name, text in files_of(wheel).items() if name.endswith("/METADATA"))
    assert "License: MIT" in metadata.decode().splitlines()
    assert "# raftpi" in metadata.decode().splitlines()


@pytest.mark.soak
def test_the_same_sources_create_the_same_wheel(tree: Path, wheel: Path, tmp_path: Path) -> None:
    (tree / "build" / "lib" / "raftpi" / "deleted.py").parent.mkdir(parents=True, exist_ok=True)
    (tree / "build" / "lib" / "raftpi" / "deleted.py").write_text("# from an earlier build\n")
    assert build(tree, tmp_path).read_bytes() == wheel.read_bytes()


@pytest.mark.soak
def test_a_source_distribution_creates_the_same_wheel(
    tree: Path, wheel: Path, fresh: Path, tmp_path: Path
) -> None:
    run([fresh, "-m", "pip", "-q", "install", "setuptools"])
    code = "import sys; from setuptools import build_meta; build_meta.build_sdist(sys.argv[1])"
    run([fresh, "-c", code, tmp_path / "sdist"], cwd=tree)
    (source,) = (tmp_path / "sdist").glob("*.tar.gz")
    assert package_in(build(source, tmp_path / "wheel")) == package_in(wheel)


@pytest.mark.soak
def test_an_editable_installation_uses_the_sources(tree: Path, fresh: Path) -> None:
    run([fresh, "-m", "pip", "-q", "install", "--no-deps", "--editable", tree])
    output = run([fresh, "-c", "import raftpi; print(raftpi.__file__)"], cwd="/")
    assert Path(output.strip()) == tree / "raftpi/__init__.py"
