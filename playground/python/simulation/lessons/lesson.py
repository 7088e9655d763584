"""What a lesson is, and how it is played."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from playground.python.simulation.link import Link
from playground.python.simulation.run import LiveRun, Setup


@dataclass(frozen=True, kw_only=True)
class Task:
    """What a student does after a lesson, and the result by which she can check it.

    It begins at the caption with the number `step`, counted from 1, or else at the last caption.
    """

    actions: str
    result: str
    step: int | None = None


@dataclass(frozen=True)
class Lesson:
    """A short run of the real code, with captions.

    `name` is the lesson's name in addresses. `script` changes the run only through `act`, `run_to`
    and `run_until`, and yields a caption at each moment that matters. The lesson starts at the
    first caption and ends at the last one. `difference` says where raftpi departs from the paper.
    `introduced` names what each of the first captions explains: the page hides all that comes
    later (`data-introduced` in page.css). `explains` has the words that the page hides until a
    caption of this lesson has explained them, each with the number of that caption, from 1.
    """

    name: str
    title: str
    summary: str
    setup: Setup
    script: Callable[[LiveRun], Iterator[str]]
    task: Task
    difference: str = ""
    introduced: tuple[str, ...] = ()
    explains: dict[str, int] = field(default_factory=dict)


class PlayedLesson(NamedTuple):
    """The whole run, its captions as (time_us, text), and the link at which the task begins."""

    run: LiveRun
    captions: list[tuple[int, str]]
    task_link: Link


def play(lesson: Lesson) -> PlayedLesson:
    """Run a lesson to its end."""
    run = LiveRun(lesson.setup)
    captions, links = [], []
    for caption in lesson.script(run):
        captions.append((run.now_us, caption))
        links.append(
            Link(
                lesson=lesson.name,
                left_us=run.now_us,
                kept_count=len(run.actions),
                end_us=run.now_us,
                at_us=run.now_us,
                digest=run.digest,
            )
        )
    return PlayedLesson(run, captions, links[(lesson.task.step or len(links)) - 1])
