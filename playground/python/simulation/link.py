"""Links: a live run as the fragment of an address, see docs/FORMAT.md "Links"."""

import re
from dataclasses import dataclass
from urllib.parse import unquote

from playground.python.simulation.run import BOARD_COUNT, MAX_ACTION_COUNT, MAX_LENGTH_US, Setup

# More than the longest link of a run.
MAX_LINK_LENGTH = 400_000
MAX_SEED = 999_999_999
# The numbers in a link, each with its lowest and highest value.
RANGES = {
    "nodes": (1, BOARD_COUNT),
    "seed": (0, MAX_SEED),
    "left": (0, MAX_LENGTH_US),
    "task": (1, 1),
    "kept": (0, MAX_ACTION_COUNT),
    "end": (0, MAX_LENGTH_US),
    "at": (0, MAX_LENGTH_US),
}
SHOWN_LENGTH = 30


class LinkError(Exception):
    """A link cannot be opened. The text is a sentence for the visitor."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Link:
    """A run of `setup` or of a lesson, with the visitor's own `actions`.

    `left_us` is when the visitor first acted in the lesson, whose later actions are left out.
    Several actions can have that time, so `kept_count` is how many of the lesson's actions stay.
    `is_task` says that the visitor has left the lesson for its task.
    `at_us` is the time to show. `digest` is the hash of the trace at `end_us`.
    """

    lesson: str | None = None
    setup: Setup = Setup()  # noqa: RUF009  it is frozen
    left_us: int | None = None
    kept_count: int | None = None
    is_task: bool = False
    actions: tuple[tuple[int, str], ...] = ()
    end_us: int | None = None
    at_us: int | None = None
    digest: str | None = None


def write_link(link: Link) -> str:
    """Return the fragment, without "#". The hash is last, so a link that is cut off lacks it."""
    parts: list[tuple[object, object]] = (
        [("lesson", link.lesson), ("left", link.left_us), ("kept", link.kept_count)]
        if link.lesson
        else [("nodes", link.setup.node_count), ("seed", link.setup.seed)]
    )
    parts += [("task", 1)] if link.is_task else []
    parts += [(time_us, _escape(text)) for time_us, text in link.actions]
    parts += [("end", link.end_us), ("at", link.at_us), ("hash", link.digest)]
    return "&".join([f"{name}={value}" for name, value in parts if value is not None])


def read_link(fragment: str) -> Link:
    """Return what a fragment says, or raise LinkError."""
    if len(fragment) > MAX_LINK_LENGTH:
        raise LinkError("This link is too long.")
    # Mail and chat programs encode links, break them into lines, and add punctuation and tracking.
    fragment = re.sub(r"\s|(?<=&)amp;", "", unquote(unquote(fragment)))
    fragment = re.sub(r"[?&]utm_.*", "", fragment).strip("#.,;:!?)>\"'")
    texts: dict[str, str] = {}
    numbers: dict[str, int] = {}
    actions: list[tuple[int, str]] = []
    for part in filter(None, fragment.split("&")):
        name, has_value, value = part.partition("=")
        if name in RANGES and value:
            numbers[name] = _number(value, f"The value of {name!r} in this link", *RANGES[name])
        elif name in ("lesson", "hash") and value:
            texts[name] = value
        elif name.isdecimal() and has_value:
            first_us = actions[-1][0] if actions else numbers.get("left", 0)
            time_us = _number(name, "The time of an action in this link", first_us, MAX_LENGTH_US)
            actions.append((time_us, _unescape(value)))
        elif not (actions and fragment.endswith(f"&{part}") and not value):  # else it is cut off
            raise LinkError(f"This link is damaged at {part[:SHOWN_LENGTH]!r}.")
    if len(actions) > MAX_ACTION_COUNT:
        raise LinkError(f"This link has more than {MAX_ACTION_COUNT} actions.")
    usual = Setup()
    return Link(
        lesson=texts.get("lesson"),
        setup=Setup(numbers.get("nodes", usual.node_count), numbers.get("seed", usual.seed)),
        left_us=numbers.get("left"),
        kept_count=numbers.get("kept"),
        is_task="task" in numbers and "left" in numbers and "lesson" in texts,
        actions=tuple(actions),
        end_us=numbers.get("end"),
        at_us=numbers.get("at"),
        digest=texts.get("hash"),
    )


def _number(text: str, what: str, lowest: int, highest: int) -> int:
    if not re.fullmatch("[0-9]{1,10}", text) or not lowest <= int(text) <= highest:
        raise LinkError(f"{what} must be a number from {lowest} to {highest}.")
    return int(text)


def _escape(text: str) -> str:
    """Write a space as ".", and each byte but letters, digits and "-" as in "_2c"."""
    escaped = re.sub(rb"[^A-Za-z0-9 -]", lambda found: b"_%02x" % found[0][0], text.encode())
    return escaped.decode().replace(" ", ".")


def _unescape(text: str) -> str:
    return unquote(text.replace(".", " ").replace("_", "%"))
