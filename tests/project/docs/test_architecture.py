"""ARCHITECTURE.md has the layers that `make lint` checks, and names only what exists."""

import re
import tomllib

import pytest

from tests import ROOT

PAGE = (ROOT / "docs" / "ARCHITECTURE.md").read_text(encoding="utf-8")
PACKAGE = ROOT / "raftpi"


@pytest.mark.parametrize(
    ("contract", "head"),
    [("Layers", "layer | purpose"), ("Layers of services and jobs", "part | content")],
)
def test_the_table_has_the_layers_of_the_contract(contract, head) -> None:
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    contracts = {one["name"]: one for one in settings["tool"]["importlinter"]["contracts"]}
    layers = [set(row.split(" | ")) for row in contracts[contract]["layers"] if row != "__main__"]
    rows = PAGE.partition(f"{head}\n---|---\n")[2].partition("\n\n")[0].splitlines()
    assert [
        set(re.findall(r"`(?:one_board/)?(\w+)", row.partition(" | ")[0])) for row in rows
    ] == layers


def test_every_path_and_link_exists() -> None:
    paths = re.findall(r"`(\w[\w/]*(?:/|\.py))`", PAGE)
    assert len(paths) > 70
    files = [(ROOT if one.startswith(("raftpi/", "tests/")) else PACKAGE) / one for one in paths]
    files += [ROOT / "docs" / link for link in re.findall(r"\]\(([^)#]+)", PAGE)]
    assert [file for file in files if not file.exists()] == []


def test_every_name_from_the_code_exists() -> None:
    source = "\n".join(file.read_text(encoding="utf-8") for file in PACKAGE.rglob("*.py"))
    names = set(re.findall(r"`(\w+)`", PAGE))
    assert "FEATURE_LEVEL" in names
    assert names - set(re.findall(r"\w+", source)) == set()
