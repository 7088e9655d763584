"""Write this version's results to the tables in docs/PERFORMANCE.md and README.md.

python -m bench.report
"""

from collections.abc import Iterable
from pathlib import Path

from bench import results

ROOT = Path(__file__).parents[1]
BEGIN, END = "<!-- results -->\n", "<!-- end of results -->\n"

# The workloads that users are shown, each with its name in words.
ROWS = {
    "sigstop_to_next_write": "leader silent (cable pulled, power cut): time to the next write",
    "sigkill_to_next_write": "leader's process killed: time to the next write",
    "put_256B_1c_p50": "one write",
    "puts_1280B_500c": "writes per second, 500 clients",
    "slow_processor_puts_256B_64c": "writes per second, 64 clients, a tenth of a core per node",
    "reads_256B_500c": "linearizable reads per second, 500 clients",
    "event_p50": "from a write to its event at a watcher",
    "event_500_watchers_p50": "the same with 500 watchers",
    "lock_and_release_p50": "get a lock and release it",
    "device_bytes_at_10_per_s": "bytes that reach a node's disk for a write",
    "resident_after_overwrites": "memory of a node after 500,000 writes to 1,000 keys",
    "idle_processor": "processor use of an idle node",
}
HEADLINES = (
    "sigstop_to_next_write",
    "sigkill_to_next_write",
    "put_256B_1c_p50",
    "puts_1280B_500c",
    "event_p50",
    "event_500_watchers_p50",
    "lock_and_release_p50",
    "resident_after_overwrites",
)
PAGES = {ROOT / "docs" / "PERFORMANCE.md": tuple(ROWS), ROOT / "README.md": HEADLINES}


def table(works: Iterable[str]) -> list[str]:
    """Return the results of these workloads as a Markdown table. The better value is bold."""
    rows = {row["work"]: row for row in results.read()}
    lines = ["| | raftpi | etcd |", "|---|---|---|"]
    for work in works:
        unit, values = rows[work]["unit"], (rows[work]["raftpi"], rows[work]["etcd"])
        best = max(values) if unit == "1/s" else min(values)
        cells = [f"**{_text(v, unit)}**" if v == best else _text(v, unit) for v in values]
        lines.append(f"| {ROWS[work]} | {' | '.join(cells)} |")
    return lines


def with_table(text: str, lines: list[str]) -> str:
    """Return the page with this table between its markers. Raises ValueError without markers."""
    before, begin, rest = text.partition(BEGIN)
    _, end, after = rest.partition(END)
    if not begin or not end:
        raise ValueError(f"the page has no markers {BEGIN.strip()} and {END.strip()}")
    return before + begin + "\n".join(lines) + "\n" + end + after


def _text(value: float, unit: str) -> str:
    if unit == "us":
        value, unit = value / 1000, "ms"
    # More than two digits would claim more than a shared machine can measure.
    number = f"{float(f'{value:.2g}'):,g}"
    return number if unit in ("1/s", "B") else f"{number} {unit}"


def main() -> None:
    """Update the pages."""
    for page, works in PAGES.items():
        page.write_text(with_table(page.read_text(), table(works)))


if __name__ == "__main__":
    main()
