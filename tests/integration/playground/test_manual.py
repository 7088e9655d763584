"""The manual as the playground's site has it."""

import re
from pathlib import Path
from urllib.parse import unquote, urlsplit

from playground.manual import write_manual
from tests import ROOT


def test_every_page_is_there_and_all_links_and_pictures_work(tmp_path: Path) -> None:
    manual = tmp_path / "manual"
    write_manual(manual)
    pages = {path: path.read_text() for path in manual.rglob("*.html")}
    for source in (ROOT / "HARDWARE_SETUP.md", *ROOT.glob("docs/*.md")):
        assert manual / f"{source.relative_to(ROOT)}.html" in pages
    assert "<table>" in pages[manual / "index.html"]
    roles = pages[manual / "docs/RAFT.md.html"]
    assert "stateDiagram" not in roles
    assert 'class="right" title="candidate to leader">votes from a majority</p>' in roles
    assert "class Raft" in pages[manual / "raftpi/raft/raft.py.html"]
    for page, text in pages.items():
        for address in re.findall(r' (?:href|src|srcset)="([^"]*)"', text):
            url = urlsplit(unquote(address))
            target = (page.parent / url.path).resolve() if url.path else page
            if not url.scheme and target not in (tmp_path, tmp_path / "replay.html"):
                assert target.is_file(), (page, address)
                assert not url.fragment or f'id="{url.fragment}"' in pages[target], (page, address)
