"""Run an Ansible playbook on the virtual boards, over ssh."""

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.deployment.boards.bench.shell import run
from tests.deployment.boards.bench.ssh import bench_command
from tests.deployment.boards.recap import HostRecap, changes, read_recap
from tests.support.waiting import WaitTimeout, wait_until

ROOT = Path(__file__).parents[3]
# The Makefile creates the same directory, beside the virtual environment of the tests.
ANSIBLE = Path(f"{sys.prefix}-ansible")
INSTALL_LIMIT_S = 600
# This only ends a run that hangs. On a busy computer, an upgrade takes more than ten minutes.
PLAY_LIMIT_S = 1800
SECOND_INTERRUPT_S = 1


@dataclass(frozen=True, slots=True, kw_only=True)
class PlaybookRun:
    """One run of a playbook: its output, its exit code, and its recap by host."""

    printed: str
    exit_code: int
    recap: dict[str, HostRecap]

    @property
    def changes(self) -> list[str]:
        """The tasks that changed something, with their hosts."""
        return changes(self.printed)


def run_playbook(
    home: Path,
    inventory: Path,
    words: Sequence[str],
    *,
    is_time: Callable[[], bool] | None = None,
    then: Callable[[], None] | None = None,
    limit_s: float = PLAY_LIMIT_S,
) -> PlaybookRun:
    """Run ansible-playbook in the network of the boards.

    `home` is Ansible's own directory. The last of `words` is the path of the playbook, with
    ansible.cfg beside it. As soon as `is_time`, press Ctrl-C, or call `then` and let the run go on.

    Raises AssertionError if the run does not end, or ends before it `is_time`.
    """
    log = home.with_name(f"{home.name}.log")
    with log.open("wb") as output:
        process = subprocess.Popen(
            bench_command(_command(home, inventory, words)),
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            # Ctrl-C in a terminal reaches the whole group of processes.
            start_new_session=True,
        )
    try:
        if is_time is not None:
            _wait(lambda: process.poll() is not None or is_time(), log, limit_s)
            assert process.poll() is None, f"it ended too early:\n{_end_of(log)}"
            if then is None:
                _interrupt(process)
            else:
                then()
        _wait(lambda: process.poll() is not None, log, limit_s)
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
    printed = log.read_text()
    return PlaybookRun(printed=printed, exit_code=process.returncode, recap=read_recap(printed))


def _interrupt(process: subprocess.Popen[bytes]) -> None:
    """Press Ctrl-C, and once more if Ansible goes on.

    Its handler raises an exception wherever the program is, and there it may be discarded. The
    handler also restores the default action, so the second signal cannot be lost.
    """
    os.killpg(process.pid, signal.SIGINT)
    try:
        process.wait(SECOND_INTERRUPT_S)
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGINT)


def _wait(condition: Callable[[], bool], log: Path, limit_s: float) -> None:
    try:
        wait_until(condition, "the playbook goes on", limit_s, poll_s=0.02)
    except WaitTimeout as late:
        raise WaitTimeout(f"{late}; end of its output:\n{_end_of(log)}") from late


def _end_of(log: Path) -> str:
    return log.read_text()[-8000:]


def _command(home: Path, inventory: Path, words: Sequence[str]) -> list[str]:
    run(
        ["sh", str(ROOT / "scripts/ansible_environment.sh"), str(ANSIBLE)],
        timeout_s=INSTALL_LIMIT_S,
    )
    config = Path(words[-1]).with_name("ansible.cfg")
    command = ["env", f"ANSIBLE_CONFIG={config}", f"ANSIBLE_HOME={home}", "ANSIBLE_NOCOLOR=1"]
    command.append(f"PATH={ANSIBLE / 'bin'}:/usr/bin:/bin:/usr/sbin:/sbin")
    return [*command, "ansible-playbook", "-i", str(inventory), *words]
