"""Write the manual as web pages: README.md, and each file that its links lead to."""

import html
import re
import shutil
from pathlib import Path
from urllib.parse import urlsplit

from markdown_it import MarkdownIt
from mdit_py_plugins.anchors import anchors_plugin

ROOT = Path(__file__).resolve().parents[1]
README = ROOT / "README.md"
IMAGES = Path("docs", "images")
# As on GitHub: with tables, and with the same fragments for the headings.
MARKDOWN = MarkdownIt().enable("table").use(anchors_plugin, max_level=6)
PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>raftpi: {name}</title>
<link rel="icon" href="{top}icon.svg">
<link rel="stylesheet" href="{top}manual.css">
<nav><b>raftpi</b> <a href="{top}../">Playground</a>
<a href="{top}../replay.html#lesson=figure-2">Lessons</a>
<a href="{top}../replay.html">Slow motion</a>
<a href="{top}README.md.html#documentation">Contents</a></nav>
<main>
{body}</main>
</html>
"""


def write_manual(folder: Path) -> None:
    """Write a page FILE.html for each file, at the same place as in the repository."""
    shutil.copytree(ROOT / IMAGES, folder / IMAGES)
    shutil.copy(ROOT / "playground" / "manual.css", folder)
    shutil.copy(ROOT / "raftpi" / "web" / "static" / "icon.svg", folder)
    waiting = [README, *ROOT.glob("docs/*.md")]
    while waiting:
        source = waiting.pop()
        name = source.relative_to(ROOT)
        page = folder / f"{name}.html"
        if not page.exists():
            body, linked = render(source)
            waiting += linked
            top = "../" * len(name.parent.parts)
            page.parent.mkdir(parents=True, exist_ok=True)
            page.write_text(PAGE.format(name=source.name, top=top, body=body), "utf-8")
    shutil.copy(folder / "README.md.html", folder / "index.html")


def render(source: Path) -> tuple[str, list[Path]]:
    """Return a file as HTML, and the files that it links to.

    A link to a folder leads to its README.md. Without one, only the link's text stays.
    """
    text = source.read_text("utf-8")
    if source.suffix != ".md":
        return f"<h1>{source.relative_to(ROOT)}</h1>\n<pre>{html.escape(text)}</pre>\n", []
    tokens = MARKDOWN.parse(text)
    linked = []
    for token in tokens:
        if token.info == "mermaid":
            token.type, token.content = "html_block", state_diagram(token.content)
    for link in (child for token in tokens for child in token.children or ()):
        url = urlsplit(str(link.attrs.get("href", "")))
        if url.scheme or not url.path:
            continue
        path = Path(url.path)
        if (source.parent / path).is_dir():
            path /= README.name
        target = (source.parent / path).resolve()
        if not target.is_file():
            del link.attrs["href"]
        elif not target.is_relative_to(ROOT / IMAGES):
            link.attrs["href"] = url._replace(path=f"{path.as_posix()}.html").geturl()
            linked.append(target)
    return MARKDOWN.renderer.render(tokens, MARKDOWN.options, {}), linked


def state_diagram(source: str) -> str:
    """Return a state diagram of Mermaid as HTML: a column for each state, a row for each arrow.

    The first state is the initial one. Raises ValueError for another kind of diagram.
    """
    arrows = re.findall(r"^ *(\w+) --> (\w+): (.*)$", source, re.MULTILINE)
    if not source.startswith("stateDiagram") or not arrows:
        raise ValueError(f"only state diagrams can be drawn, not {source.split()[0]}")
    states = list(dict.fromkeys(state for arrow in arrows for state in arrow[:2]))
    parts = [f"<b>{state.replace('_', '_<wbr>')}</b>" for state in states]
    for row, (start, end, label) in enumerate(arrows, start=2):
        # Each state has two columns of the grid, so that an arrow begins below its middle.
        first, last = (2 * states.index(state) + 2 for state in (start, end))
        parts.append(
            f'<p style="grid-area:{row}/{first}/auto/{last}" '
            f'class="{"right" if first < last else "left"}" '
            f'title="{start} to {end}">{html.escape(label)}</p>'
        )
    return f'<figure class="states" style="--count:{len(states)}">{"".join(parts)}</figure>\n'
