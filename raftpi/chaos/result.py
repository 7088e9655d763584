"""The state and the result of a drill, and an SVG image of its report.

The image is self-contained and adapts to light and dark color schemes.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from html import escape
from itertools import pairwise
from typing import Any

from raftpi.formats.units import shown_duration
from raftpi.system.durations import plain_number
from raftpi.system.wording import join_names


@dataclass(frozen=True, slots=True, kw_only=True)
class RogueResult:
    """What an isolated board did, and what it would have done without pre-vote.

    Each of its rounds of pre-votes would have been an election, and each election a new term.
    """

    term_before: int
    term_after: int
    pre_vote_count: int
    term_without_pre_vote: int
    leader_changed: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class DrillResult:
    """How the cluster coped with the fault, measured from its beginning.

    `leaderless_ms` is the longest time without a leader. `longest_gap_ms` is the longest time
    between two acknowledged writes of any clients, which is never less. `linearizable` is "yes",
    "no" or "undecided". Anything but "yes" fails, and so does a `lost_count` of -1, which means
    that the writes could not be read back.
    """

    passed: bool = False
    text: str = ""
    leaderless_ms: int
    longest_gap_ms: int
    acknowledged_count: int
    failed_count: int
    unknown_count: int
    lost_count: int
    linearizable: str
    terms: tuple[int, ...]
    rogue: RogueResult | None = None


class StatusEvent(str):
    """An event of a drill that everybody who follows the statuses of the nodes sees too."""

    __slots__ = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class DrillState:
    """The current state of a drill; `dataclasses.asdict` turns it into JSON.

    `phase` is before, fault, after, judging, and finally done, or ended if the drill was ended
    early. `elapsed_ms` counts from the beginning of the fault, which lasts `duration_ms`. `said`
    are the events so far, in order. `can_end` is false while the fault cannot be ended early.
    """

    id: int
    drill: str
    title: str
    nodes: tuple[int, ...]
    phase: str
    elapsed_ms: int
    duration_ms: int
    said: tuple[str, ...]
    acknowledged_count: int
    failed_count: int
    unknown_count: int
    verdict: DrillResult | None = None
    can_end: bool = True


def longest_gap_us(moments_us: Sequence[int], from_us: int, until_us: int) -> tuple[int, int]:
    """Return begin and end of the longest time without any of these moments.

    `moments_us` are in order. The gap may begin before the time span from `from_us` to `until_us`,
    but ends with it.
    """
    first = bisect_right(moments_us, from_us)
    inside = moments_us[first : bisect_left(moments_us, until_us)]
    stops = [moments_us[first - 1] if first else from_us, *inside, until_us]
    return max(pairwise(stops), key=lambda gap: gap[1] - gap[0])


def judge(
    facts: DrillResult,
    *,
    problem: str,
    rogue_name: str,
    leader_name: str,
    unconfirmed: Sequence[str] = (),
) -> DrillResult:
    """Return the result with `passed` and a sentence for users.

    `problem` is what was still wrong with the boards at the end, or "". `unconfirmed` names the
    boards that may not have got their fault; with any, the drill has not shown what it promises.
    """
    text = _find_failure(facts, problem)
    if not text and unconfirmed:
        text = f"No write was lost, but {join_names(unconfirmed)} did not confirm the fault"
    rogue = facts.rogue
    if not text and rogue is not None and rogue.leader_changed:
        text = f"No write was lost, but the leader changed when {rogue_name} left or returned"
    if text:
        return replace(facts, passed=False, text=text)
    if rogue is None:
        text = (
            f"No write was lost: at most {facts.leaderless_ms} ms without a leader and "
            f"{facts.longest_gap_ms} ms between confirmed writes"
        )
    else:
        text = (
            f"{rogue_name} did not disturb the cluster: {leader_name} stayed leader in term "
            f"{rogue.term_after}. Without pre-vote {rogue_name} would have returned with term "
            f"{rogue.term_without_pre_vote} and replaced {leader_name}"
        )
    return replace(facts, passed=True, text=text)


def _find_failure(facts: DrillResult, problem: str) -> str:
    if facts.lost_count == 1:
        return "1 confirmed write was lost"
    if facts.lost_count > 0:
        return f"{facts.lost_count} confirmed writes were lost"
    if facts.lost_count < 0:
        return "The writes cannot be read back, so it is unknown whether any was lost"
    if facts.linearizable == "no":
        return "No write was lost, but the operations of the clients were not linearizable"
    if facts.linearizable != "yes":
        return "No write was lost, but it is undecided whether the operations were linearizable"
    return f"No write was lost, but the cluster has not recovered: {problem}" if problem else ""


WIDTH, HEIGHT = 1280, 720
_LEFT, _RIGHT = 64, 1216
# The tops of the leaders' bars and of the writes' bars, and the line on which the latter stand.
_LEADERS_TOP, _WRITES_TOP, _BASELINE = 316, 372, 540
_LINE_CHARACTERS = 96
_EVENT_ROWS, _EVENT_CHARACTERS = 4, 58

# The attributes have the light colors, because a page's policy may forbid styles; the style sheet
# has the dark ones.
_INK, _PALE, _PAPER = "#1b1f24", "#59636e", "#ffffff"
_BLUE, _TEAL, _RED, _SHADE = "#0b57d0", "#0f766e", "#b3261e", "#eceff3"
_DARK = {
    _INK: "#f2f4f7",
    _PALE: "#a9b4c0",
    _PAPER: "#0f1318",
    _BLUE: "#8ab4ff",
    _TEAL: "#4fd1c0",
    _RED: "#ff8a80",
    _SHADE: "#222932",
}
_NAMES = {_INK: "i", _PALE: "p", _PAPER: "b", _BLUE: "l", _TEAL: "t", _RED: "r", _SHADE: "s"}


def draw_report(report: Mapping[str, Any]) -> str:
    """Return the SVG image of a report from `Drills.report`, also if it was stored as JSON."""
    state, line = report["state"], report["timeline"]
    length_ms: int = line["length_ms"]
    scale = (_RIGHT - _LEFT) / max(1, length_ms)

    def x(at_ms: int) -> float:
        return _LEFT + scale * min(max(0, at_ms), length_ms)

    dark = "".join(f".{_NAMES[color]}{{fill:{dark}}}" for color, dark in _DARK.items())
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" role="img" '
        f'font-family="system-ui,sans-serif" aria-label="{escape(_summary(state))}">',
        f"<style>@media(prefers-color-scheme:dark){{{dark}}}</style>",
        _box(0, 0, WIDTH, HEIGHT, _PAPER),
        *_draw_title(state),
        *_draw_figures(state["verdict"]),
        *_draw_timeline(line, x),
        *_draw_pre_vote_terms(state["verdict"], line, x),
        *_draw_events(line),
        _text(_LEFT, 704, 15, _PALE, _footer(report)),
        "</svg>",
    ]
    return "\n".join(parts)


def _summary(state: Mapping[str, Any]) -> str:
    verdict = state["verdict"]
    return f"{state['title']}: {verdict['text'] if verdict else state['phase']}"


def _draw_title(state: Mapping[str, Any]) -> list[str]:
    verdict = state["verdict"]
    parts = [_text(_LEFT, 72, 44, _INK, state["title"], weight=700)]
    if verdict is None:
        return [*parts, _text(_LEFT, 116, 24, _PALE, "no result")]
    mark, color = ("✓ passed", _TEAL) if verdict["passed"] else ("✗ not passed", _RED)
    parts.append(_text(_RIGHT, 72, 36, color, mark, anchor="end", weight=700))
    return parts + [
        _text(_LEFT, 116 + 30 * n, 24, _INK, row)
        for n, row in enumerate(_wrap_text(verdict["text"]))
    ]


def _draw_figures(verdict: Mapping[str, Any] | None) -> list[str]:
    if verdict is None:
        return []
    lost = verdict["lost_count"]
    facts = [
        (shown_duration(1000 * verdict["leaderless_ms"]), "without a leader"),
        (shown_duration(1000 * verdict["longest_gap_ms"]), "longest gap between writes"),
        (f"{verdict['acknowledged_count']}", "confirmed writes"),
        ("?" if lost < 0 else f"{lost}", "lost writes"),
        (verdict["linearizable"], "linearizable"),
    ]
    rogue = verdict["rogue"]
    if rogue:
        terms = f"{rogue['term_after']}, not {rogue['term_without_pre_vote']}"
        facts[1] = (terms, "term, thanks to pre-vote")
    parts = []
    for number, (value, name) in enumerate(facts):
        left = _LEFT + number * (_RIGHT - _LEFT) / len(facts)
        parts.append(_text(left, 232, min(44, 360 // len(value)), _INK, value, weight=700))
        parts.append(_text(left, 260, 15, _PALE, name))
    return parts


def _draw_timeline(line: Mapping[str, Any], x: Callable[[int], float]) -> list[str]:
    """Draw who led, and below the acknowledged writes, with the fault and the longest gap."""
    phases = {one["phase"]: one["at_ms"] for one in line["phases"]}
    parts = []
    if "fault" in phases:
        left, right = x(phases["fault"]), x(phases.get("after", phases.get("judging", 0)))
        parts.append(
            _box(left, _LEADERS_TOP - 26, right - left, _BASELINE - _LEADERS_TOP + 26, _SHADE)
        )
        parts.append(_text(left + 6, _LEADERS_TOP - 9, 15, _PALE, "fault"))
    for number, period in enumerate(line["reigns"]):
        left, right = x(period["from_ms"]), x(period["until_ms"])
        parts.append(_box(left, _LEADERS_TOP, max(1, right - left), 36, (_BLUE, _TEAL)[number % 2]))
        name = f"{period['name']} leads term {period['term']}"
        name = name if right - left > 10 * len(name) else period["name"]
        if right - left > 12 * len(name):
            parts.append(_text(left + 8, _LEADERS_TOP + 24, 18, _PAPER, name, weight=600))
    counts, step_ms = line["acknowledged"], line["step_ms"]
    unit = (_BASELINE - _WRITES_TOP) / max(1, *counts)
    for number, count in enumerate(counts):
        left, right = x(number * step_ms), x((number + 1) * step_ms)
        if count:
            parts.append(_box(left, _BASELINE - count * unit, right - left, count * unit, _PALE))
    gap = line["gap"]
    left, right = x(gap["from_ms"]), x(gap["until_ms"])
    if right > left and not line["pre_votes"]:
        parts.append(
            _box(
                left, _WRITES_TOP, max(2, right - left), _BASELINE - _WRITES_TOP, _RED, opacity=0.35
            )
        )
        span = shown_duration(1000 * (gap["until_ms"] - gap["from_ms"]))
        parts.append(_text(left, _WRITES_TOP - 5, 16, _RED, f"{span} without a write", weight=700))
    parts.append(_box(_LEFT, _BASELINE, _RIGHT - _LEFT, 1, _PALE))
    step_s = max(1, line["length_ms"] // 12_000)
    return parts + [
        _text(x(second * 1000), _BASELINE + 20, 15, _PALE, f"{second} s")
        for second in range(0, line["length_ms"] // 1000 + 1, step_s)
    ]


def _draw_pre_vote_terms(
    verdict: Mapping[str, Any] | None, line: Mapping[str, Any], x: Callable[[int], float]
) -> list[str]:
    """Draw the term that an isolated board would have reached, step by step, over the writes."""
    steps = line["pre_votes"]
    if verdict is None or not verdict["rogue"] or not steps:
        return []
    ends = [step["at_ms"] for step in steps[1:]] + [line["length_ms"]]
    unit = (_BASELINE - _WRITES_TOP) / steps[-1]["count"]
    parts = []
    for step, end_ms in zip(steps, ends, strict=True):
        left, top = x(step["at_ms"]), _BASELINE - step["count"] * unit
        parts.append(_box(left, top, x(end_ms) - left, 4, _RED))
        parts.append(_box(left, top, 2, unit, _RED))
    term = verdict["rogue"]["term_without_pre_vote"]
    return [
        *parts,
        _text(_RIGHT, _WRITES_TOP - 5, 16, _RED, f"its term without pre-vote: {term}", "end", 700),
    ]


def _draw_events(line: Mapping[str, Any]) -> list[str]:
    parts = []
    for number, event in enumerate(line["said"][: 2 * _EVENT_ROWS]):
        column, row = divmod(number, _EVENT_ROWS)
        left, top = _LEFT + column * (_RIGHT - _LEFT) / 2, 596 + 25 * row
        text = event["text"]
        if len(text) > _EVENT_CHARACTERS:
            text = text[: _EVENT_CHARACTERS - 1] + "…"
        parts.append(_text(left, top, 18, _PALE, f"{event['at_ms'] / 1000:.2f} s"))
        parts.append(_text(left + 66, top, 18, _INK, text))
    return parts


def _footer(report: Mapping[str, Any]) -> str:
    boards = [f"{name} {version}" for name, version in report["boards"].items()]
    return f"raftpi drill · {', '.join(boards)}"


def _wrap_text(text: str) -> list[str]:
    """Split a text between words into at most two lines."""
    rows = [""]
    for word in text.split():
        if len(rows[-1]) + len(word) >= _LINE_CHARACTERS and len(rows) < 2:
            rows.append("")
        rows[-1] += f" {word}" if rows[-1] else word
    return rows


def _box(x: float, y: float, width: float, height: float, color: str, opacity: float = 1) -> str:
    return (
        f'<rect x="{x:.1f}" y="{y:.1f}" width="{width:.1f}" height="{height:.1f}" fill="{color}" '
        f'class="{_NAMES[color]}" opacity="{plain_number(opacity)}"/>'
    )


def _text(
    x: float,
    y: float,
    size: int,
    color: str,
    text: str,
    anchor: str = "start",
    weight: int = 400,
) -> str:
    return (
        f'<text x="{x:.1f}" y="{y:.1f}" font-size="{size}" font-weight="{weight}" fill="{color}" '
        f'class="{_NAMES[color]}" text-anchor="{anchor}">{escape(text)}</text>'
    )
