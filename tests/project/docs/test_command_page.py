"""The examples of docs/COMMAND.md print what the page shows."""

import re

import pytest

from tests import ROOT
from tests.project.docs.blocks import blocks
from tests.project.docs.console import COMMAND, PATIENCE_S, VARYING, Terminal
from tests.support.waiting import wait_until

BEFORE, SETTINGS, AFTER = re.split(
    r"(?s)(## Keep settings in git\n.*?)(?=\n## )",
    (ROOT / "docs/COMMAND.md").read_text(encoding="utf-8"),
)
GOOD, WRONG = "reload: target = 20 on = 18:00", "reload: target = 30"


@pytest.fixture
def terminal(tmp_path_factory, monkeypatch):
    monkeypatch.setitem(VARYING, r'(?<="revision": )\d+', "N")
    monkeypatch.setitem(VARYING, r"(?<=--to )\d+", "N")
    monkeypatch.setitem(VARYING, r"^\d+ [\d-]{10} [\d:]{8}\?? .*?(?= site/)", "N TIME AUTHOR")
    (preparation,) = blocks("docs/TUTORIAL.md", "console", "export RAFTPI_DIR")
    with Terminal(tmp_path_factory.mktemp("home")) as terminal:
        terminal.follow(f"```console\n{preparation}```\n")
        yield terminal


def with_interruption(command):
    """End the watch after its four lines, where the reader presses Ctrl-C."""
    if command.startswith("raftpi watch"):
        return f"head -n 4 <(exec {command}); kill $! 2>/dev/null; echo ^C"
    return command


@pytest.mark.slow
def test_the_examples_print_what_the_page_shows(terminal):
    terminal.follow(BEFORE + AFTER, with_interruption)


@pytest.mark.slow
def test_settings_reach_a_device_through_a_kill_and_a_lost_quorum(terminal):
    def run(command):
        exit_code, output = terminal.run(command)
        assert exit_code == 0, output
        return output

    def revert_command():
        """Return it with the first revision that the history shows."""
        revision = run("raftpi history site/ --prefix").splitlines()[1].split()[0]
        return f"raftpi revert site/ --prefix --to {revision}"

    def restart_the_follower_without_a_quorum():
        run("raftpi cluster kill 1 && raftpi cluster kill 2")
        run(follow.replace(">> watch.log", "--timeout 1 >> watch.log 2> notes"))
        wait_until(
            lambda: "device stays as it is" in terminal.run("cat notes")[1], timeout_s=PATIENCE_S
        )
        assert run("echo reload: $(cat device/*); grep ^reload watch.log") == f"{GOOD}\n{GOOD}\n"
        run("raftpi cluster start --no-web")

    steps = [
        step
        for block in re.findall(r"(?s)```console\n(.*?)```", SETTINGS)
        for step in COMMAND.findall(block)
    ]
    (follow,) = [command for command, _ in steps if command.startswith("raftpi watch")]
    run("raftpi cluster start --no-web")
    for command, shown in steps:
        if command.startswith("raftpi revert"):
            command = revert_command()
        elif command.startswith("raftpi history"):
            command += " | grep -v '^?'"  # the note on a machine without a time server
        elif command.endswith("--delete"):
            reload_note = terminal.home / "device/.raftpi-follow/reload"
            wait_until(lambda note=reload_note: not note.exists(), timeout_s=PATIENCE_S)
            run("kill -KILL $!; ! wait $!")
        terminal.check(command, shown)
        if command.endswith("--delete"):
            restart_the_follower_without_a_quorum()
    assert run("grep ^reload watch.log").splitlines() == [GOOD, WRONG, GOOD]
