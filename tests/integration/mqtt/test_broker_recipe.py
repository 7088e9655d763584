"""The manual's broker, with its own files and commands, on Debian's mosquitto."""

import getpass
import re
import shlex
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.integration.mqtt.programs import ENVIRONMENT, Program, run
from tests.project.docs.blocks import blocks
from tests.support.ports import free_port

pytestmark = pytest.mark.slow

PAGE = "docs/SERVICES.md"
DIRECTORY = "/etc/mosquitto"
HOME = "-u home -P choose-a-password"


def copied_files(page, containing):
    """Return the arguments of the tasks that write a file, by its path."""
    (tasks,) = blocks(page, "yaml", containing)
    copies = filter(None, (task.get("ansible.builtin.copy") for task in yaml.safe_load(tasks)))
    return {copy["dest"]: copy for copy in copies}


BROKER_FILES = copied_files(PAGE, "Install the broker")
RECORDER_FILES = copied_files("examples/recorder/README.md", "Install the recorder")
(INVENTORY,) = blocks(PAGE, "yaml", "raftpi_own_tasks")
CHECK = yaml.safe_load(INVENTORY)["raftpi_one_board"]["mosquitto"]["check"]
CHECK_LOGIN = re.search(r"-u \S+ -P \S+", CHECK)[0]


@pytest.fixture
def client(tmp_path):
    """Start the broker. Return a function that runs a client's command line against it."""
    port = free_port()
    texts = {
        Path(path).name: copy["content"].replace(DIRECTORY, str(tmp_path))
        for path, copy in BROKER_FILES.items()
    }
    texts["lan.conf"] = texts["lan.conf"].replace("1883", f"{port} 127.0.0.1")
    texts["lan.conf"] += f"user {getpass.getuser()}\n"
    for name, text in texts.items():
        (tmp_path / name).write_text(text)
    for line in re.findall(r"ExecStartPre=(?!chown)(.*)", texts["settings.conf"]):
        run(*shlex.split(line))

    def run_client(line, **environment):
        words = [*shlex.split(line), "-h", "127.0.0.1", "-p", str(port)]
        return subprocess.run(
            words, env=ENVIRONMENT | environment, capture_output=True, text=True, check=False
        )

    broker = Program(["mosquitto", "-c", tmp_path / "lan.conf"], tmp_path / "log")
    try:
        broker.wait_for(" running")
        yield run_client
    finally:
        broker.kill()


def test_the_check_can_log_in_and_do_nothing_else(client):
    assert client(CHECK).returncode == 0
    assert client(CHECK.replace(CHECK_LOGIN, f"{CHECK_LOGIN}x")).returncode != 0
    client(f"mosquitto_pub {HOME} -q 1 -r -t raftpi/home/light -m off")
    for topic in ("raftpi/home/light", "check"):
        refused = client(f"mosquitto_pub {CHECK_LOGIN} -V 5 -q 1 -r -t {topic} -m on")
        assert "Not authorized" in refused.stderr
    assert client(f"mosquitto_sub {CHECK_LOGIN} -t # -t $SYS/# -W 1").stdout == ""
    assert client(f"mosquitto_sub {HOME} -v -t # -C 1 -W 30").stdout == "raftpi/home/light off\n"


def test_the_recorder_logs_in_with_its_file(client, tmp_path):
    unit = RECORDER_FILES["/etc/systemd/system/recorder.service"]["content"]
    name, path = re.search(r"LoadCredential=(.*):(.*)", unit).groups()
    (tmp_path / name).write_text(RECORDER_FILES[path]["content"])
    client(f"mosquitto_pub {HOME} -q 1 -r -t sensors/attic -m 21.5")
    line = re.search(r"ExecStart=(.*)", unit)[1]
    recorded = client(f"{line} -C 1 -W 30", XDG_CONFIG_HOME=str(tmp_path))
    assert recorded.stdout == "sensors/attic 21.5\n"


def test_apparmor_lets_the_broker_read_its_files_and_no_other_user_reads_a_password():
    settings = BROKER_FILES[f"{DIRECTORY}/conf.d/lan.conf"]["content"]
    paths = re.findall(r"_file (.*)", settings)
    assert [str(Path(path).parent) for path in paths] == [DIRECTORY] * 2
    for copy in (BROKER_FILES | RECORDER_FILES).values():
        assert "choose-" not in copy["content"] or copy["mode"] == "0600"
