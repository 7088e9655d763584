"""An Ansible callback that prints steps, messages and failures on standard error.

The usual output goes to a file meanwhile. With RAFTPI_ONLY_FAILURES, it prints nothing else. With
RAFTPI_DIFFS, it appends the results of --diff to that file, as lines of JSON. In the directory
RAFTPI_RESULTS it leaves the files `report`, `recap` and `left`, and of the tasks that work on
boards, `task` (the current one, after its number) and `done` (the last one that was not skipped).

A step is a play. A task that may take minutes has the variable DONE_TEXT, with the words that
follow the name of a board when the task has changed it.
"""

import json
import os
import shlex
import sys
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase  # type: ignore[import-not-found]

DONE_TEXT = "raftpi_done_text"
FAILURE_FIELDS = ("msg", "cmd", "stdout", "stderr", "module_stdout", "module_stderr", "censored")
CHECKS = ("ansible.builtin.assert", "ansible.builtin.fail")
# These do nothing on a board.
LOCAL_ACTIONS = (*CHECKS, *(f"ansible.builtin.{name}" for name in ("debug", "set_fact", "meta")))
ROLE = "/roles/raftpi/"
DISK_FULL = "No space left on device"


class CallbackModule(CallbackBase):  # type: ignore[misc]
    """The class that Ansible looks for."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "notification"
    CALLBACK_NAME = "raftpi_progress"

    def __init__(self) -> None:
        super().__init__()
        self._play_ids: list[str] = []
        self._play: Any = None
        self._batch_number = 0
        self._step = ""
        self._board = ""
        self._printed: set[str] = set()
        self._task_count = 0
        self._full_hosts: set[str] = set()

    def v2_playbook_on_start(self, playbook: Any) -> None:
        # They include those of imported playbooks.
        self._play_ids = [play._uuid for play in playbook.get_plays()]

    def v2_playbook_on_play_start(self, play: Any) -> None:
        # With `serial`, Ansible starts a copy of the play for each batch of boards.
        step = f"{self._play_ids.index(play._uuid) + 1} of {len(self._play_ids)}"
        self._batch_number = self._batch_number + 1 if step == self._step else 1
        self._play, self._step, self._board = play, step, ""
        if play.serial == [1]:
            hosts = play.get_variable_manager().get_vars(play=play)["ansible_play_hosts_all"]
            self._board = f"board {self._batch_number} of {len(hosts)}"

    def v2_playbook_on_task_start(self, task: Any, is_conditional: bool) -> None:
        self._task_count += 1
        _leave("task", f"{self._task_count} {self._placed(task)}" if _works_on_board(task) else "")

    def v2_playbook_on_handler_task_start(self, task: Any) -> None:
        self.v2_playbook_on_task_start(task, False)

    def v2_playbook_on_stats(self, stats: Any) -> None:
        counts = {"changed": stats.changed, "failed": stats.failures, "unreachable": stats.dark}
        recap = {name: [host for host in one if one[host]] for name, one in counts.items()}
        recap["full"] = sorted(self._full_hosts)
        _leave("recap", json.dumps(recap))

    def v2_runner_on_ok(self, result: Any) -> None:
        if report := result.result.get("ansible_facts", {}).get("installer_report"):
            _leave("report", report)
        if left := result.result.get("ansible_facts", {}).get("raftpi_unsafe_lines"):
            _leave("left", json.dumps(left))
        if _works_on_board(result.task):
            _leave("done", self._placed(result.task))
        # Not at the start of the play, because all its tasks may be skipped.
        self._progress(f"- Step {self._step}: {self._play.name}")
        if self._board:
            self._progress(f"    {result.host.name} ({self._place()})")
        if result.task.action == "ansible.builtin.debug":
            for one in result.result.get("results", [result.result]):
                self._progress(_indented(one.get("msg", "")))
        elif result.is_changed() and DONE_TEXT in result.task.vars:
            self._progress(f"    {result.host.name} {result.task.vars[DONE_TEXT]}")

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        if ignore_errors:
            return
        host, task = result.host.name, result.task
        reasons = _reasons(result.result)
        if any(DISK_FULL in text for text in reasons):
            self._full_hosts.add(host)
            if result.result.get("unreachable"):
                # Ansible could not create its temporary directory, and blames the login.
                reasons = [_indented(DISK_FULL)]
        if task.action not in CHECKS or ROLE not in task.get_path():
            head = f"FAILED on {host}: {_name(task)}"
        elif task.run_once:
            head = "STOPPED:"  # the first board makes this check for all
        else:
            head = f"STOPPED on {host}:"
        for text in (head, *reasons):
            self._print(text)

    def v2_runner_on_unreachable(self, result: Any) -> None:
        self.v2_runner_on_failed(result, bool(result.task.ignore_unreachable))

    def v2_on_file_diff(self, result: Any) -> None:
        path, diffs = os.environ.get("RAFTPI_DIFFS"), result.result.get("diff")
        if path and diffs and result.is_changed():
            with Path(path).open("a") as file:
                for diff in diffs if isinstance(diffs, list) else [diffs]:
                    print(json.dumps(diff | {"host": result.host.name}, default=str), file=file)

    def _place(self) -> str:
        return ", ".join(filter(None, [f"step {self._step}", self._board]))

    def _placed(self, task: Any) -> str:
        return f"{_name(task)} ({self._place()})"

    def _progress(self, text: str) -> None:
        if not os.environ.get("RAFTPI_ONLY_FAILURES"):
            self._print(text)

    def _print(self, text: str) -> None:
        """Print a text only once, because most are the same for all boards."""
        if text and text not in self._printed:
            self._printed.add(text)
            print(text, file=sys.stderr, flush=True)


def _name(task: Any) -> str:
    # A task that is repeated explains Ansible's lines about that in parentheses.
    return str(task.name).partition(" (")[0] if task.until else str(task.name)


def _works_on_board(task: Any) -> bool:
    return task.action not in LOCAL_ACTIONS and "include_" not in task.action


def _reasons(result: dict[str, Any]) -> list[str]:
    """Return what a failed task has said, and each failed item of its loop."""
    items = [one for one in result.get("results", []) if isinstance(one, dict)]
    failed = [result, *(item for item in items if item.get("failed") or item.get("rc"))]
    return [
        "\n".join(_field(one, field) for field in FAILURE_FIELDS if one.get(field))
        for one in failed
    ]


def _field(result: dict[str, Any], name: str) -> str:
    value = result[name]
    if name == "cmd" and isinstance(value, list):
        value = shlex.join(map(str, value))
    return _indented(value)


def _leave(name: str, text: str) -> None:
    if directory := os.environ.get("RAFTPI_RESULTS"):
        Path(directory, name).write_text(text)


def _indented(message: object) -> str:
    if isinstance(message, list):
        return "\n".join(map(_indented, message))
    return "\n".join(f"    {line}" for line in str(message).splitlines())
