"""The files of the dashboard load each other and nothing from other websites."""

import re

from tests import ROOT

STATIC = ROOT / "raftpi" / "web" / "static"
FILES = sorted(
    path for path in STATIC.rglob("*") if path.is_file() and path.parent.name != "vendor"
)
NAMESPACE = "http://www.w3.org/2000/svg"


def test_no_file_refers_to_another_site() -> None:
    for path in FILES:
        text = path.read_text().replace(NAMESPACE, "")
        assert not re.search(r"https?://|[\"'(]//", text), path.name


def test_every_imported_file_exists() -> None:
    for path in FILES:
        for name in re.findall(
            r"(?:from|import|href=|src=)[ (]?['\"]((?:\.\.?|static)/[^'\"$]+)", path.read_text()
        ):
            assert (path.parent / name.removeprefix("static/")).is_file(), (
                f"{path.name} refers to {name}"
            )
