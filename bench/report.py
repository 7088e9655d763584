"""Write the stored results to the tables in docs/PERFORMANCE.md and README.md.

python -m bench.report
"""

import statistics
from collections.abc import Sequence
from pathlib import Path

from bench import results
from bench.rows import PROFILES, ROWS

ROOT = Path(__file__).parents[1]
BEGIN, END = "<!-- results -->\n", "<!-- end of results -->\n"
SYSTEMS = ("raftpi", "etcd")
SPEEDS = ("silent", "killed", "put", "read", "puts16", "puts500", "event", "watchers", "lock")
# The profiles and rows of each page.
PAGES = {
    ROOT / "docs" / "PERFORMANCE.md": (("board", "bare"), (*SPEEDS, "disk", "memory", "idle")),
    ROOT / "README.md": (("board",), (*SPEEDS, "memory")),
}


def table(found: results.Results, profiles: Sequence[str], rows: Sequence[str]) -> list[str]:
    """Return a Markdown table of medians and ratios, and a note on each unplanned election."""
    heads = "".join(f" {PROFILES[name].title}: raftpi | etcd | ratio |" for name in profiles)
    lines, notes = [f"| |{heads}", "|---|" + "---|---|---|" * len(profiles)], []
    for row in rows:
        title, unit, cells = ROWS[row].title, ROWS[row].unit, []
        for profile in profiles:
            figures = found[profile][row]
            values = [statistics.median(figures[system]["value"]) for system in SYSTEMS]
            best = max(values) if unit == "1/s" else min(values)
            cells += [f"**{_text(v, unit)}**" if v == best else _text(v, unit) for v in values]
            cells.append(_text(values[0] / values[1], ""))
            notes += [
                f"{system} {count:.0f} ({PROFILES[profile].title}, {title})"
                for system in SYSTEMS
                if (count := sum(figures[system]["elections"]))
            ]
        lines.append(f"| {title} | {' | '.join(cells)} |")
    if notes:
        lines += ["", f"Unplanned elections, after which a row was repeated: {'; '.join(notes)}."]
    return lines


def updated(page: Path) -> str:
    """Return the page with the stored results. Raises ValueError if it has no markers."""
    before, begin, rest = page.read_text().partition(BEGIN)
    _, end, after = rest.partition(END)
    if not begin or not end:
        raise ValueError(f"{page} has no markers {BEGIN.strip()} and {END.strip()}")
    lines = table(results.read()["results"], *PAGES[page])
    return before + begin + "\n".join(lines) + "\n" + end + after


def _text(value: float, unit: str) -> str:
    # More than two digits would claim more than a shared machine can measure.
    number = f"{float(f'{value:.2g}'):,g}"
    return number if unit in ("1/s", "B", "") else f"{number} {unit}"


if __name__ == "__main__":
    for each in PAGES:
        each.write_text(updated(each))
