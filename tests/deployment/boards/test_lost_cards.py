"""A home with a thermostat, a broker and a job loses one SD card, and then all of them.

The tests build on each other.
"""

import hashlib
import re
import textwrap
import threading
from contextlib import contextmanager

import pytest

from tests.deployment.boards.household import BOARDS, MAKE_BOARDS, new_household
from tests.deployment.boards.in_use import MANUAL_ADDRESS, USE_REPOSITORY
from tests.deployment.boards.one_board import BROKER_TASKS, EXAMPLE, MOVE_LIMIT_S, Observer, block
from tests.deployment.boards.repair_steps import assert_names, edit_inventory, inventory_of
from tests.deployment.boards.second_week import COMMIT, RAFTPI, from_page
from tests.deployment.boards.services import DAEMON
from tests.deployment.boards.test_interruptions import ENDS_WHEN_PREPARED
from tests.deployment.boards.test_removal import TOKENS, group_of, token_works, wait_for_access
from tests.project.docs.blocks import blocks
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

SECOND = BOARDS[1]
KEY = "home/set-point"
ENTRIES = EXAMPLE + "  thermostat: {local_files: false}\n  report: {calendar: minutely}\n"
# Before each start, a unit notes what it finds in the store. The link lets the observer tell the
# thermostat from other programs in Python.
OTHER_TASKS = f"""
- ansible.builtin.file: {{src: /usr/bin/python3, dest: /usr/local/bin/thermostat, state: link}}
- ansible.builtin.shell:
    creates: /etc/systemd/system/report.service
    cmd: |
      cd /etc/systemd/system
      for name in mosquitto thermostat report; do
        mkdir -p $name.service.d
        cat > $name.service.d/seen.conf <<END
      [Service]
      ExecStartPre=+sh -c 'echo $name \\$\\$(raftpi get {KEY} 2>/dev/null) >> /var/seen'
      END
      done
      printf 'ExecStart=\\nExecStart=thermostat /usr/local/lib/thermostat.py\\n' \\
        >> thermostat.service.d/seen.conf
      printf '[Service]\\nType=oneshot\\nExecStart=true\\n' > report.service
"""
TASKS = USE_REPOSITORY + BROKER_TASKS + "\n" + block("yaml", "thermostat/tasks.yml") + OTHER_TASKS
RESTORE = from_page("BACKUP.md", "make boards-restore")
IN_NEW_CLONE = "cd ~/new\n"
RESTORE_OTHER = RESTORE.replace("keys.jsonl.gz", "other.jsonl.gz")
UNFINISHED, CONTINUES = "a restore is not finished", "this continues that restore"
NEW_KEYS = "other computers and devices need the new trusted.toml"


@pytest.fixture(scope="module")
def household(bench, tmp_path_factory):
    with new_household(tmp_path_factory.mktemp("household")) as household:
        laptop = household.laptop
        with laptop.start(f"{COMMIT}\n{MAKE_BOARDS}") as terminal:
            terminal.wait_for("Plan:")
        for board in BOARDS:
            board.run("sh", "-c", "useradd lodger; useradd visitor")
        edit_inventory(household, r"raftpi_people: \[anna", r"\g<0>, lodger, visitor")
        edit_inventory(household, r"\Z", textwrap.indent(ENTRIES, "    "))
        (laptop.clone / "ansible/own.yml").write_text(TASKS)
        laptop.run(f".venv-boards/bin/raftpi web-token guest --admin {TOKENS} > ~/guest.token")
        print(laptop.run(f"make boards\n{RAFTPI} put {KEY} 21\n{RAFTPI} backup ~/keys.jsonl.gz"))
        yield household


def left_to_do(printed):
    print(printed[-5000:])
    assert printed.count("Left to do:") == 1
    return printed.partition("Left to do:")[2]


def lose_all_cards(household, clone=""):
    for board in BOARDS:
        board.cut_power()
    for board in BOARDS:
        household.write_card(board)
    printed = household.laptop.run(f"{clone}{RESTORE}", fails=True)
    (line,) = re.findall("ssh-keygen -R .*", printed)
    household.laptop.run(line)


def assert_nothing_is_started():
    for board in BOARDS:
        assert board.attempt("systemctl", "is-enabled", DAEMON).stdout.strip() != "enabled"
        running = ("systemctl", "list-units", "--no-legend", "--state=active", "raftpi*")
        assert board.run(*running) == ""


@contextmanager
def observed():
    """Check that no client and no unit meets an empty store, and that nothing runs twice."""
    observer = Observer(BOARDS, MANUAL_ADDRESS, programs=["mosquitto", "thermostat"])
    answers, ended = set(), threading.Event()

    def ask():
        while not ended.wait(1):
            for board in BOARDS:
                if board.path("/run/raftpi/status.sock").exists():
                    done = board.attempt("raftpi", "get", KEY, "--timeout", "1")
                    if done.returncode in (0, 1):
                        answers.add(done.stdout.strip())
                    break

    def seen():
        files = [board.path("/var/seen") for board in BOARDS]
        return {line for one in files if one.exists() for line in one.read_text().splitlines()}

    thread = threading.Thread(target=ask)
    with observer.watching():
        thread.start()
        try:
            yield
            wait_until(lambda: len(seen()) >= 3, "all three have run", MOVE_LIMIT_S, poll_s=1)
            observer.holder("thermostat")
            observer.holder("mosquitto")
            observer.publish(BOARDS[0])
        finally:
            ended.set()
            thread.join()
    assert answers == {"21"}
    assert seen() == {"mosquitto 21", "thermostat 21", "report 21"}


def assert_is_complete(laptop):
    assert laptop.run(f"{RAFTPI} member list").count(" voter ") == len(BOARDS)
    for board in BOARDS:
        assert board.run("systemctl", "is-enabled", DAEMON).strip() == "enabled"
        assert not list(board.path("/opt/raftpi").glob("restor*"))
    assert UNFINISHED not in on_first("status", "--check")


def interrupt(laptop, command, moment):
    """Press Ctrl-C when the command has printed `moment`, and return what it has printed."""
    with laptop.start(command) as terminal:
        terminal.wait_for(moment, 900)
        terminal.type("\x03")
        assert terminal.finish() != 0
        return terminal.text


def on_first(*words):
    """Return what raftpi prints on the first board. The laptop may lack the new node keys."""
    return BOARDS[0].attempt("raftpi", *words).stdout


def assert_is_reported_as_unfinished():
    wait_until(lambda: UNFINISHED in on_first("status", "--check"), "it is reported", 30, poll_s=1)
    assert on_first("doctor").count(UNFINISHED) == 1


def assert_the_cron_line_works(laptop):
    (line,) = blocks("docs/BACKUP.md", "text", "0 12 * * *")
    command = line.removeprefix("0 12 * * *")
    assert " keys of revision " in laptop.run(f"mkdir -p ~/backups; cd; {command}")


def test_a_removal_survives_a_new_card_and_an_outdated_inventory(household):
    laptop = household.laptop
    wait_for_access(household, "guest", True, [token_works])
    SECOND.run("raftpi", "web-token", "guest", "--remove")
    wait_for_access(household, "guest", False, [token_works])
    household.write_card(SECOND)
    SECOND.run("useradd", "visitor")
    printed = laptop.run(f"ssh-keygen -R {SECOND.name}.local; make boards YES=1", fails=True)
    assert_names(printed, "the token guest was removed from the boards", "No board was changed")

    other_computer = [inventory_of(household), laptop.clone / "ansible/applied-settings.json"]
    old_texts = [path.read_text() for path in other_computer]
    edit_inventory(household, ", lodger", "")
    edit_inventory(household, "  vars:\n", r"\g<0>    raftpi_notify_command: logger a-secret\n")
    printed = laptop.run(f"{RAFTPI} web-token guest --remove {TOKENS}; make boards YES=1")
    assert_names(left_to_do(printed), "terminate-user lodger", "make boards-rotate-keys")
    assert NEW_KEYS not in printed
    wait_for_access(household, "guest", False, [token_works])
    digest = hashlib.sha256((laptop.home / "guest.token").read_bytes().strip()).hexdigest()
    for board in BOARDS:
        assert board.path("/etc/raftpi/removed.txt").read_text().split() == [digest]

    newest = inventory_of(household).read_text()
    for path, text in zip(other_computer, old_texts, strict=True):
        path.write_text(text)
    edit_inventory(household, ", visitor", "")
    printed = laptop.run("make boards YES=1", fails=True)
    assert_names(printed, "is outdated", "raftpi_notify_command on pi11", "raftpi_people on pi11")
    assert "terminate-user visitor" in left_to_do(printed)
    assert "a-secret" not in printed
    for board in BOARDS:
        assert group_of(board) == {"anna"}
        assert "a-secret" in board.path("/etc/raftpi/notify.toml").read_text()
    inventory_of(household).write_text(newest.replace(", visitor", ""))


def test_a_restore_installs_one_new_card_and_make_boards_finishes_it(household):
    laptop, first = household.laptop, BOARDS[0]
    laptop.run(f"{RAFTPI} put later junk")
    household.write_card(first)
    print(interrupt(laptop, f"ssh-keygen -R {first.name}.local\n{RESTORE}", "Step 2 of 5"))
    assert NEW_KEYS in left_to_do(laptop.run("make boards YES=1"))
    assert laptop.run(f"{RAFTPI} get {KEY} 2>/dev/null").strip() == "21"
    assert "later" not in laptop.run(f"{RAFTPI} list")
    assert_is_complete(laptop)
    assert first.path("/etc/systemd/system/thermostat.service").exists()


def test_an_interrupted_restore_is_reported_and_continues_only_with_its_backup(household):
    laptop = household.laptop
    laptop.run(f"{RAFTPI} put other saved; {RAFTPI} backup ~/other.jsonl.gz")
    lose_all_cards(household)
    with observed():
        assert_names(laptop.answer("make boards", "n"), "make boards-restore", "No board was")
        interrupt(laptop, RESTORE, "has the program")
        assert_names(laptop.run("make boards YES=1", fails=True), "A restore has begun")
        assert_nothing_is_started()

        interrupt(laptop, RESTORE, "has the data")
        assert_is_reported_as_unfinished()
        BOARDS[0].run("raftpi", "put", "junk", "later")
        assert CONTINUES not in interrupt(laptop, RESTORE_OTHER, "has the data")
        assert (on_first("get", "junk"), on_first("get", "other").strip()) == ("", "saved")

        BOARDS[0].run("raftpi", "put", "other", "newer")
        printed = laptop.run(RESTORE_OTHER)
        assert NEW_KEYS in left_to_do(printed)
        assert (CONTINUES in printed, UNFINISHED in printed) == (True, False)
    assert on_first("get", "other").strip() == "newer"
    assert_is_complete(laptop)
    assert_the_cron_line_works(laptop)


def test_a_restore_that_installs_nothing_begins_anew_and_then_continues(household):
    laptop = household.laptop
    assert CONTINUES not in interrupt(laptop, RESTORE_OTHER, "has the data")
    assert on_first("get", "other").strip() == "saved"
    assert_is_reported_as_unfinished()
    BOARDS[0].run("raftpi", "put", "other", "newer")
    printed = laptop.run(RESTORE_OTHER)
    assert (CONTINUES in printed, "Step 2 of 5" in printed) == (True, False)
    assert on_first("get", "other").strip() == "newer"
    assert_is_complete(laptop)


def test_a_repeated_restore_spares_the_writes_of_an_interrupted_recovery(household):
    laptop, first, others = household.laptop, BOARDS[0], BOARDS[1:]
    interrupt(laptop, RESTORE, "has the data")
    first.run("raftpi", "put", "other", "recovered")
    for board in BOARDS:
        board.run("systemctl", "stop", DAEMON)
    for board in others:
        board.run("find", "/var/lib/raftpi", "-mindepth", "1", "-delete")
    lost = [board.name for board in others]
    first.run("python3", "-c", ENDS_WHEN_PREPARED, "recover", "--new-cluster", "--lost", *lost)
    assert_names(laptop.run(RESTORE, fails=True), "raftpi recover --new-cluster")
    first.run("raftpi", "recover", "--new-cluster")
    assert_names(laptop.run(RESTORE, fails=True), "was recovered", "make boards-recover")
    laptop.run("make boards-recover")
    laptop.run("make boards")
    assert on_first("get", "other").strip() == "recovered"
    assert_is_complete(laptop)


def test_one_command_in_a_new_clone_restores_the_home(household):
    """The saved inventory is from before `local_files`."""
    laptop = household.laptop
    saved = "ansible/inventory.yml ansible/web-tokens.toml ansible/own.yml"
    laptop.run(
        f"git clone -q . ~/new; cp {saved} ~/new/ansible; head -c 100 ~/keys.jsonl.gz > ~/cut.gz\n"
        "sed -i 's/thermostat: .*/thermostat: {}/' ~/new/ansible/inventory.yml"
    )
    lose_all_cards(household, IN_NEW_CLONE)
    # Only the boards check a file that the inventory names.
    laptop.run('echo "    raftpi_backup_file: $HOME/cut.gz" >> ~/new/ansible/inventory.yml')
    damaged = re.sub(r"raftpi_backup_file=\S+", "", RESTORE)
    with observed():
        with laptop.start(IN_NEW_CLONE + damaged) as terminal:
            terminal.wait_for("Type a number")
            terminal.type("1\n")
            assert terminal.finish(900) != 0
            assert_names(terminal.text, "The backup was not restored")
        assert_names(laptop.run(f"{IN_NEW_CLONE}make boards-start", fails=True), "was not started")
        assert_nothing_is_started()
        printed = laptop.run(IN_NEW_CLONE + RESTORE)
        assert_names(printed, "taken from", "Step 5 of 5")
        assert_names(left_to_do(printed), NEW_KEYS, "thermostat: files do not move")
    assert_is_complete(laptop)
    assert_the_cron_line_works(laptop)
    left = left_to_do(laptop.run(f"{IN_NEW_CLONE}make boards"))
    assert ["thermostat: files" in line for line in left.strip().splitlines()] == [True]
    assert "changed: [pi" not in (laptop.home / "new/ansible/playbook.log").read_text()
