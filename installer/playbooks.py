"""Run ansible-playbook."""

import json
import locale
import os
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

from installer import paths
from installer.facts.board import Board, from_result, with_cluster
from installer.facts.state import State, from_description
from raftpi.errors import UsageError

QUIET = {"RAFTPI_ONLY_FAILURES": "1"}
WITHOUT_VERDICT = ("--skip-tags", "raftpi_verdict")
SILENCE_LIMIT_S = 30
# Ansible begins a task before it knows whether to skip it. One that lasts this long is at work.
AT_WORK_S = 5
# The user's own, then one that Linux has, then one that macOS has.
LOCALES = ("", "C.UTF-8", "en_US.UTF-8")

# Returns the states again, after a change of the inventory.
Describe = Callable[[], Sequence[State]]


class FullCards(UsageError):
    """A playbook has failed, because these `hosts` have no free space."""

    def __init__(self, hosts: Sequence[str]) -> None:
        super().__init__(
            f"The SD card is full on {', '.join(hosts)}, so the other boards may lack changes "
            "too.\n"
            "Free some space there, for example with `sudo apt-get clean`, and run the same "
            "command again."
        )
        self.hosts = hosts


@dataclass
class Ansible:
    """What all runs of one command share. Each method raises UsageError if its playbook fails."""

    variables: Mapping[str, object]
    inventories: Sequence[Path] = ()
    sudo_password: str = field(default="", repr=False)
    # The results of `describe`, and whether a playbook may have changed a board since the last one.
    descriptions: list[list[State]] = field(default_factory=list, repr=False)
    is_outdated: bool = False
    # What the last call of `play` has found for "Left to do".
    left_to_do: Sequence[str] = ()

    def probe(self, *, connects_again: bool = False) -> list[Board]:
        """Try to log in to all boards at the same time.

        The connections of an earlier run last some minutes. `connects_again` ignores them.
        """
        options = _extra(ansible_control_path="none") if connects_again else []
        results = self._report(str(paths.INSTALLER / "probe.yml"), *options)
        has_password = bool(self.sudo_password)
        return with_cluster([from_result(one, has_password=has_password) for one in results])

    def describe(self, boards: Sequence[Board], *, with_verdict: bool = False) -> list[State]:
        """Return what these boards have, and what the inventory wants of them."""
        by_name = {board.name: board for board in boards}
        words = ["--limit", ",".join([*by_name, "localhost"])]
        results = self._report("describe.yml", *words, *_extra(with_verdict=with_verdict))
        self.descriptions.append([from_description(by_name[one["host"]], one) for one in results])
        self.is_outdated = False
        return list(self.descriptions[-1])

    def describe_access(self) -> list[dict[str, Any]]:
        """Return the `entries` and `people` of each `host` of the inventory, without a login."""
        return list(self._report("describe-access.yml"))

    def preview(self, hosts: Sequence[str]) -> list[dict[str, Any]]:
        """Return the diffs of the files that site.yml would change, each with its `host`."""
        with tempfile.NamedTemporaryFile() as diffs:
            words = ["site.yml", "--check", "--diff", "--limit", ",".join(hosts), *WITHOUT_VERDICT]
            self._run_with_log(words, QUIET | {"RAFTPI_DIFFS": diffs.name})
            return [json.loads(line) for line in diffs]

    def play(self, name: str, options: Sequence[str] = (), *, shows_all: bool = False) -> bool:
        """Run a playbook of ansible/. Show its progress, or with `shows_all` its own output.

        Returns False if it has certainly changed no board.
        """
        words = [f"{name}.yml", *_extra(raftpi_strict=True), *options]
        was_outdated, self.is_outdated = self.is_outdated, True
        if not shows_all:
            results = self._run_with_log([*words, "--skip-tags", "raftpi_left_to_do"], {})
            self.left_to_do = results.get("left", ())
            has_changed = bool(results.get("recap", {}).get("changed", True))
            self.is_outdated = was_outdated or has_changed
            return has_changed
        if self._run_in_terminal(words):
            raise UsageError("The playbook has failed, see above.")
        return True

    def _report(self, *words: str) -> Any:
        results = self._run_with_log([*words], QUIET)
        if "report" not in results:
            raise UsageError(f"Ansible has found no boards in {paths.INVENTORY}.")
        return results["report"]

    def _run_with_log(self, words: list[str], environment: Mapping[str, str]) -> dict[str, Any]:
        """Return the `report`, `recap` and `left` of the callback, as far as there are any."""
        # probe.yml is not beside the second folder.
        folders = [str(one / "callback_plugins") for one in (paths.INSTALLER, paths.PLAYBOOKS)]
        plugins = {"ANSIBLE_CALLBACK_PLUGINS": os.pathsep.join(folders)}
        # On standard input, the password is in no file, and no other process sees it.
        asks = ["--become-password-file", "-"] if self.sudo_password else []
        paths.LOG.touch(0o600)
        with paths.LOG.open("a") as log, tempfile.TemporaryDirectory() as directory:
            plugins["RAFTPI_RESULTS"] = directory
            with _naming_the_task(Path(directory)):
                code = self._run([*asks, *words], {**plugins, **environment}, log)
            files = [Path(directory, name) for name in ("report", "recap", "left")]
            results = {one.name: json.loads(one.read_bytes()) for one in files if one.exists()}
        recap = results.get("recap", {})
        if code and recap.get("full"):
            raise FullCards(recap["full"])
        if code and recap.get("unreachable") and not recap["failed"]:
            raise UsageError(
                f"Not finished on {', '.join(recap['unreachable'])}, which cannot be reached.\n"
                "When that is solved, run the same command again."
            )
        if code:
            raise UsageError(
                f"Ansible has failed, for the reason above. Its output is in {paths.LOG}.\n"
                "When that is solved, run the same command again."
            )
        return results

    def _run_in_terminal(self, words: list[str]) -> int:
        if not self.sudo_password:
            return self._run(words, {}, None)
        # The playbook may ask questions on standard input.
        with tempfile.TemporaryDirectory() as directory:
            pipe = Path(directory, "password")
            os.mkfifo(pipe, 0o600)
            threading.Thread(target=pipe.write_text, args=[self.sudo_password], daemon=True).start()
            return self._run(["--become-password-file", str(pipe), *words], {}, None)

    def _run(self, words: list[str], environment: Mapping[str, str], log: IO[str] | None) -> int:
        program = Path(sys.executable).with_name("ansible-playbook")
        sources = [f"--inventory={path}" for path in self.inventories]
        sys.stdout.flush()
        with subprocess.Popen(
            [str(program), *sources, *words, *_extra(**self.variables)],
            cwd=paths.PLAYBOOKS,
            env={**_environment(), **environment},
            stdin=subprocess.PIPE if log else None,
            stdout=log,
            stderr=sys.__stdout__,
            text=True,
        ) as process:
            try:
                process.communicate(self.sudo_password if log else None)
            except KeyboardInterrupt:
                # Ansible has got the signal too, and must end its workers before a new run begins.
                process.wait()
                raise
        return process.returncode


@contextmanager
def _naming_the_task(directory: Path) -> Iterator[None]:
    """Print regularly what the callback has left in `directory`, so that no step is silent."""

    def read(name: str) -> str:
        path = directory / name
        return path.read_text() if path.exists() else ""

    def repeat() -> None:
        while not has_ended.wait(SILENCE_LIMIT_S - AT_WORK_S):
            before = read("task")
            if not has_ended.wait(AT_WORK_S):
                print(f"    {progress_line(before, read('task'), read('done'))}", flush=True)

    has_ended, thread = threading.Event(), threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        has_ended.set()
        thread.join()


def progress_line(before: str, now: str, done: str) -> str:
    """Name the task that has run since `before`, or else the last one that has worked on a board.

    `before` and `now` have the number of a task, a space, and its name with its place in the run.
    """
    if now and now == before:
        return f"Now: {now.partition(' ')[2]}"
    return f"Done: {done}" if done else "Now: Start Ansible"


def _extra(**variables: object) -> list[str]:
    return ["-e", json.dumps(variables)]


def _environment() -> dict[str, str]:
    # Ansible does not look for this file in a world-writable directory, as on a drive of Windows.
    environment = os.environ | {"ANSIBLE_CONFIG": str(paths.PLAYBOOKS / "ansible.cfg")}
    # Ansible 2.19 causes this warning of the package cryptography. It needs no action.
    environment.setdefault("PYTHONWARNINGS", "ignore:DSA is deprecated")
    if name := usable_locale():
        environment["LC_ALL"] = name
    return environment


def usable_locale() -> str:
    """Return a locale with UTF-8, which Ansible needs, or "" for the user's. Raises UsageError."""
    before = locale.setlocale(locale.LC_ALL)
    try:
        for name in LOCALES:
            with suppress(locale.Error, ValueError):
                locale.setlocale(locale.LC_ALL, name)
                if (locale.getlocale()[1] or "").lower() in ("utf-8", "utf8"):
                    return name
    finally:
        locale.setlocale(locale.LC_ALL, before)
    raise UsageError(
        "Ansible needs a locale with UTF-8. Set LC_ALL to one that `locale -a` lists, or create "
        "one. On Debian and Ubuntu: sudo dpkg-reconfigure locales"
    )
