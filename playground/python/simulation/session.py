"""What the worker of replay.html does: it answers the page's requests about one live run."""

import json
from collections.abc import Iterable
from dataclasses import replace

from playground.python.simulation.actions import ActionError
from playground.python.simulation.lessons import LESSONS
from playground.python.simulation.lessons.lesson import play
from playground.python.simulation.link import SHOWN_LENGTH, Link, LinkError, read_link, write_link
from playground.python.simulation.run import MAX_ACTION_COUNT, LiveRun, Setup
from raftpi.verification.recording import Document

# A single step goes no further if nothing happens, as when all nodes are off.
LONGEST_STEP_US = 1_000_000


class Session:
    """Answers requests. Both are JSON objects, and times are microseconds.

    - `{"open": FRAGMENT}` begins the run of a link, and runs it to its end. The answer has
      `recording`, `at_us`, `seed`, `captions`, `lesson`, `task`, `lessons` and `notice`.
    - `{"run": TIME}` goes on to this time, and `{"step": true}` to that of the next step. The
      answer has the new `steps`.
    - `{"act": TEXT, "at_us": TIME}` drops all that came after this time, and acts. The answer has
      the number of steps to `keep`, and the `steps` that follow them. Several actions can have the
      same time: with `action_count`, the actions after so many in the run are dropped.
    - `{"link": TIME}`: the answer has a `link` to this run that shows this time.

    Each answer also has `end_us`, `hash` and `is_over`. Or it has only `error`, a sentence for the
    visitor, and the request had no effect.
    """

    def __init__(self) -> None:
        self._run: LiveRun | None = None
        # The run's lesson or setup, and the visitor's own actions.
        self._link = Link()
        # How many of the run's steps the page has.
        self._sent_count = 0

    def handle(self, request_json: str) -> str:
        """Return the answer to a request."""
        try:
            answer = self._answer(json.loads(request_json))
        except (ActionError, LinkError) as error:
            return json.dumps({"error": str(error)})
        run = self._current()
        answer |= {"end_us": run.now_us, "hash": run.digest, "is_over": run.is_over}
        return json.dumps(answer, separators=(",", ":"))

    def _answer(self, request: Document) -> Document:
        match request:
            case {"open": str(fragment)}:
                return self._open(read_link(fragment))
            case {"run": int(time_us) | float(time_us)}:
                self._current().run_to(int(time_us))
            case {"step": True}:
                self._step()
            case {"act": str(text), "at_us": int(time_us) | float(time_us)}:
                count = request.get("action_count", MAX_ACTION_COUNT)
                return self._act(text, max(0, int(time_us)), count)
            case {"link": int(time_us) | float(time_us)}:
                run = self._current()
                at_us = max(0, min(int(time_us), run.now_us))
                link = replace(self._link, end_us=run.now_us, at_us=at_us, digest=run.digest)
                return {"link": write_link(link)}
            case _:
                raise ValueError(f"unknown request: {request}")
        return {"steps": self._new_steps()}

    def _current(self) -> LiveRun:
        if self._run is None:
            raise ActionError("No run is open.")
        return self._run

    def _new_steps(self) -> list[Document]:
        steps = self._current().steps[self._sent_count :]
        self._sent_count += len(steps)
        return steps

    def _open(self, link: Link) -> Document:
        run, captions, title, task = _begin(link)
        if link.actions and link.left_us is None:
            link = replace(link, left_us=run.now_us)
        if task and not link.actions and link.left_us == task["at_us"]:
            link = replace(link, is_task=True)  # nothing else leaves a lesson without an action
        notice, script_count = None, len(run.actions)
        for time_us, text in link.actions:
            run.run_to(time_us)
            try:
                run.act(text)
            except ActionError as error:
                notice = f"This link ends early, at an action that is not possible. {error}"
                break
        else:
            run.run_to(link.end_us or link.at_us or 0)
            notice = _compare(link, run)
        self._run, self._sent_count = run, len(run.steps)
        self._link = replace(link, actions=tuple(run.actions[script_count:]))
        start_us = captions[0][0] if captions else 0
        return {
            "recording": run.document(title),
            "at_us": min(start_us if link.at_us is None else link.at_us, run.now_us),
            "seed": run.setup.seed,
            "captions": captions,
            "lesson": link.lesson,
            "task": task,
            "lessons": [
                {
                    "name": one.name,
                    "title": one.title,
                    "summary": one.summary,
                    "difference": one.difference,
                    "introduced": one.introduced,
                    "explains": one.explains,
                }
                for one in LESSONS.values()
            ],
            "notice": notice,
        }

    def _step(self) -> None:
        run = self._current()
        scheduler, end_us = run.cluster.scheduler, run.now_us + LONGEST_STEP_US
        count = 0

        def has_event() -> bool:
            return scheduler.event_count > count

        while len(run.steps) == self._sent_count and run.now_us < end_us and not run.is_over:
            count = scheduler.event_count
            run.run_until(has_event, end_us - run.now_us)

    def _act(self, text: str, at_us: int, action_count: int) -> Document:
        run, link = self._current(), self._link
        kept = _up_to(run.actions[: max(0, action_count)], at_us)
        script_count = min(len(run.actions) - len(link.actions), len(kept))
        if at_us < run.now_us or kept != run.actions:
            run = _run_again(run.setup, kept, at_us)
        run.run_to(at_us)
        keep = min(self._sent_count, len(run.steps))
        run.act(text)
        self._link = replace(
            link,
            left_us=at_us if link.left_us is None else min(link.left_us, at_us),
            kept_count=script_count,
            actions=tuple(run.actions[script_count:]),
        )
        self._run, self._sent_count = run, keep
        return {"keep": keep, "steps": self._new_steps()}


def _begin(link: Link) -> tuple[LiveRun, list[tuple[int, str]], str, Document | None]:
    """Return the run of a link before the visitor's own actions, its captions, title and task."""
    if link.lesson is None:
        return LiveRun(link.setup), [], f"A live run with seed {link.setup.seed}", None
    if link.lesson not in LESSONS:
        name = link.lesson[:SHOWN_LENGTH]
        raise LinkError(f"There is no lesson {name!r}. The lessons are: {', '.join(LESSONS)}.")
    lesson = LESSONS[link.lesson]
    run, captions, task_link = play(lesson)
    task = {
        "actions": lesson.task.actions,
        "result": lesson.task.result,
        "link": write_link(task_link),
        "at_us": task_link.at_us,
        "lesson_end_us": run.now_us,
    }
    kept = run.actions[: link.kept_count]
    if link.left_us is not None and (link.left_us < run.now_us or kept != run.actions):
        run = _run_again(run.setup, kept, link.left_us)
    return run, _up_to(captions, run.now_us), lesson.title, task


def _run_again(setup: Setup, actions: Iterable[tuple[int, str]], end_us: int) -> LiveRun:
    """Return a new run up to this time, with the actions of another one."""
    run = LiveRun(setup)
    for time_us, text in _up_to(actions, end_us):
        run.run_to(time_us)
        run.act(text)
    run.run_to(end_us)
    return run


def _up_to(texts: Iterable[tuple[int, str]], end_us: int) -> list[tuple[int, str]]:
    return [(time_us, text) for time_us, text in texts if time_us <= end_us]


def _compare(link: Link, run: LiveRun) -> str | None:
    """Return a sentence if this may not be the run from which the link was made."""
    if link.digest is None or len(link.digest) < len(run.digest):
        is_cut_off = link.actions or link.digest or link.left_us or link.end_us
        return "The end of this link is missing, so actions may be missing." if is_cut_off else None
    if link.digest != run.digest:
        return "This is not the shared run: the link was changed, or another version made it."
    return None
