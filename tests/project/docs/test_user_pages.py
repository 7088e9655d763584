"""The pages for users: every command, path and setting in them exists."""

import re
import shlex
from collections.abc import Iterator
from functools import cache

from raftpi import errors
from raftpi.cli.arguments import build
from raftpi.cli.commands.status import COLUMNS
from raftpi.config.schema import KEYS
from raftpi.formats.json_documents import status_document
from raftpi.health import status_led
from raftpi.one_board.systemd.unit_files import Units
from raftpi.status import NodeStatus
from tests import ROOT
from tests.project.docs.pages import pages
from tests.unit.health.test_status_led import DISTINCT_PATTERNS

# Every other page is for users, so a new page is checked without being listed.
FOR_DEVELOPERS = {
    "ansible/README.md",
    "CONTRIBUTING.md",
    "docs/ARCHITECTURE.md",
    "docs/FORMAT.md",
    "docs/RAFT.md",
    "docs/TESTING.md",
}
PAGES = {name: text for name, text in pages().items() if name not in FOR_DEVELOPERS}
TEXT = "\n".join(PAGES.values())
STATUS = PAGES["docs/STATUS.md"]
TROUBLESHOOTING = PAGES["docs/TROUBLESHOOTING.md"]

BLOCK = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
SPAN = re.compile(r"`([^`\n]+)`")
LINK = re.compile(r"\]\(([^)\s]+)\)")
BOARD_PATH = re.compile(r"/(?:etc|opt|var/lib|run|boot)/[\w./-]*\w")
REPOSITORY_PATH = re.compile(r"\b(?:ansible|scripts|docs|systemd|raftpi|tests)/[\w./-]+\.\w+")
SHIPPED = ("raftpi", "ansible", "installer", "systemd", "deploy", "examples")
# Files that the reader creates or copies.
READERS_FILES = {"inventory.yml", "inventory.draft.yml", "prometheus.yml", "alerts.yml", "own.yml"}
READERS_PATHS = {
    "/etc/msmtprc",
    "/etc/nginx/conf.d",
    "/etc/dnsmasq.d/lan.conf",
    "/etc/mosquitto/conf.d/lan.conf",
    "/etc/systemd/system/mosquitto.service.d/recorder.conf",
    "/etc/systemd/system/mosquitto.service.d/settings.conf",
    "/var/lib/NAME",
    "/var/lib/mosquitto/mosquitto.db",
    "/etc/mosquitto",
    "/etc/mosquitto/recorder-login",
    "/etc/mosquitto/users",
    "/etc/mosquitto/users.acl",
    "/etc/mosquitto/users.hashed",
    "/etc/unbound",
    "/etc/unbound/unbound.conf.d/lan.conf",
    "/etc/systemd/system/recorder.service",
    "/etc/systemd/system/lights-off.service",
    "/etc/containers/systemd/web.container",
    "/etc/systemd/system/stack.service",
    "/opt/stack",
    "ansible/own.yml",
    "ansible/inventory.yml",
    "ansible/inventory.draft.yml",
    "ansible/applied-settings.json",
    "ansible/granted-access.json",
    "ansible/new-cluster",
    "ansible/known-access.txt",
    "ansible/known-cluster.json",
    "ansible/playbook.log",
    "ansible/web-tokens.toml",
    "/boot/firmware/cmdline.txt",
    "/etc/fstab",
    "/etc/prometheus/raftpi.token",
    "/etc/systemd/system/first.service",
    "/var/lib/raftpi/set-aside-1",
    "/var/lib/raftpi.old",
    "/etc/systemd/journald.conf.d/raftpi-local.conf",
    "/opt/raftpi/releases/manual",
    "/etc/raftpi/web.pem",
    "/etc/sudoers.d/010_anna-nopasswd",
    "/etc/raftpi/web.key",
    "/var/lib/raftpi-backup/raftpi-20261222T035932Z.jsonl.gz",
}
# Of Ansible, podman, Helm, pytest and the benchmarks.
OTHER_OPTIONS = {
    "--ask-become-pass",
    "--diff",
    "--enable-threads",
    "--etcd",
    "--limit",
    "--format",
    "--force-conflicts",
    "--last-failed",
}


def spans() -> list[str]:
    """Every `span` of code outside the blocks."""
    return SPAN.findall(BLOCK.sub("", TEXT))


def commands(program: str) -> list[list[str]]:
    """The words of every command of this program, in spans, shell blocks and sessions."""
    blocks = [text.replace("\\\n", "") for kind, text in BLOCK.findall(TEXT) if kind == "sh"]
    sessions = "".join(text for kind, text in BLOCK.findall(TEXT) if kind == "console")
    blocks += re.findall(r"^ *\$ (.*)", sessions.replace("\\\n", ""), re.MULTILINE)
    lines = [re.sub(r"\s#\s.*", "", line) for text in blocks for line in text.splitlines()]
    found: list[list[str]] = []
    for line in [*spans(), *lines]:
        line = re.sub(r"^kubectl exec .*? -- |(?<=raftpi )kubernetes offline (?=\w)", "", line)
        for part in re.split(r"; do |; | && |\||>|<", line):
            if re.match(rf"(?:sudo )?(?:-u [\w-]+ )?{program}(?: |$)", part.strip()):
                words = shlex.split(part)
                found.append(words[words.index(program) + 1 :])
    return found


def mistakes(parser, words: list[str]) -> Iterator[str]:
    """What of this `raftpi` command does not exist."""
    for word in words:
        below = parser.commands
        if word == "--" or word.startswith("{"):  # another program, or a choice in a usage line
            return
        if len(word) > 1 and word.startswith("-") and not word[1].isdigit():
            if word not in parser.options:
                yield f"{parser.prog} has no {word}"
        elif below:
            if word not in below:
                yield f"{parser.prog} has no {word}"
                return
            parser = below[word]


def options(parser) -> set[str]:
    """Every option of this command and of all below it."""
    found = set(parser.options)
    return found.union(*(options(below) for below in parser.commands.values()))


@cache
def everything_shipped() -> str:
    """The text of all that is installed on a board or in a container."""
    return "\n".join(
        path.read_text(encoding="utf-8")
        for folder in SHIPPED
        for path in sorted((ROOT / folder).rglob("*"))
        if path.is_file() and path.suffix not in (".pyc", ".md")
    )


def test_every_raftpi_command_and_option_exists() -> None:
    found = [words for words in commands("raftpi") if "COMMAND" not in words]
    assert len(found) > 40
    parser = build()
    wrong = [
        f"raftpi {' '.join(words)}: {text}" for words in found for text in mistakes(parser, words)
    ]
    assert wrong == []


def test_every_option_that_is_named_alone_exists() -> None:
    named = {span.split()[0] for span in spans() if span.startswith("--")}
    assert "--learner" in named
    assert named - options(build()) <= OTHER_OPTIONS


def test_every_make_target_exists() -> None:
    makefile = (ROOT / "Makefile").read_text(encoding="utf-8")
    for words in commands("make"):
        for target in (word for word in words if "=" not in word):
            rule = target
            if target.startswith("boards-"):
                rule, name = "boards-%", target.removeprefix("boards-")
                assert name == "NAME" or (ROOT / f"ansible/{name}.yml").exists(), target
            assert re.search(rf"^{re.escape(rule)}:", makefile, re.MULTILINE), target


def test_every_playbook_exists() -> None:
    named = set(re.findall(r"\b[\w.-]+\.yml\b", TEXT)) - READERS_FILES
    assert {"site.yml", "inventory.example.yml"} <= named
    known = {path.name for top in ("ansible", "examples") for path in (ROOT / top).rglob("*.yml")}
    assert named <= known, named - known


def test_every_variable_of_the_inventory_exists() -> None:
    defaults = (ROOT / "ansible/roles/raftpi/defaults/main.yml").read_text(encoding="utf-8")
    # A module, and a setting and the fixtures of pytest.
    others = {"raftpi_http", "raftpi_isolate", "raftpi_cluster", "raftpi_client"}
    # test_metrics.py checks the table of metrics.
    metrics = set(re.findall(r"^\| `(raftpi_\w+)", PAGES["docs/MONITORING.md"], re.MULTILINE))
    others |= {name + end for name in metrics for end in ("", "_bucket", "_count", "_sum")}
    named = set(re.findall(r"\braftpi_\w+", TEXT)) - others
    assert "raftpi_lamp_settings" in named
    assert {name for name in named if not re.search(rf"\b{name}\b", defaults)} == set()


def test_every_setting_exists() -> None:
    known = {key.path for key in KEYS}
    sections = {name.split(".")[0] for name in known}
    named = {span.split(" ")[0] for span in spans() if span.split(".")[0] in sections}
    named = {name for name in named if re.fullmatch(r"[a-z_]+\.[a-z_]+", name)} - {"node.key"}
    assert "security.insecure_network" in named
    assert named <= known, named - known


def test_every_path_on_a_board_is_used_by_something_shipped() -> None:
    named = set(BOARD_PATH.findall(TEXT)) - READERS_PATHS
    assert "/etc/raftpi/trusted.toml" in named
    assert {path for path in named if path not in everything_shipped()} == set()


def test_every_path_in_the_repository_exists() -> None:
    text = BOARD_PATH.sub("", LINK.sub("", TEXT)).replace("~/.config/raftpi/", "")
    named = set(REPOSITORY_PATH.findall(text)) - READERS_PATHS
    assert "ansible/roles/raftpi/files/raftpi" not in named  # it has no ending
    assert {path for path in named if not (ROOT / path).exists()} == set()


def test_every_journal_field_is_written_by_the_daemon() -> None:
    for name in set(re.findall(r"\bRAFT_([A-Z]+)\b", TEXT)):
        named = re.search(rf"\bRAFT_{name}\b", everything_shipped())
        assert named or f'"{name.lower()}":' in everything_shipped(), name


def test_every_unit_is_shipped() -> None:
    units = {path.name for folder in SHIPPED for path in (ROOT / folder).rglob("*.service")}
    units.add(Units("mosquitto").holder)
    for name in set(re.findall(r"(?:systemctl \w+|journalctl -u) (raftpi[\w@-]*)", TEXT)):
        assert f"{name}.service" in units, name


def test_the_exit_codes_are_those_of_the_daemon_and_of_its_unit() -> None:
    unit = (ROOT / "systemd/raftpi.service").read_text(encoding="utf-8")
    (final,) = re.findall(r"^RestartPreventExitStatus=(.*)$", unit, re.MULTILINE)
    told = dict(re.findall(r"^\| (\d+) \|.*\| (yes|no) \|$", TROUBLESHOOTING, re.MULTILINE))
    kinds = [kind for kind in vars(errors).values() if isinstance(kind, type)]
    codes = {str(kind.exit_code) for kind in kinds if getattr(kind, "exit_code", 0) >= 10}
    assert codes <= set(told)
    assert {code for code, again in told.items() if again == "no"} == set(final.split())


def test_the_table_of_the_status_led_is_complete() -> None:
    for shown in status_led._MEANINGS:
        assert f"| {status_led.describe(shown)} |" in STATUS


def test_the_patterns_without_colours_tell_every_meaning_apart() -> None:
    (block,) = [text for _, text in BLOCK.findall(STATUS) if "winking" in text]
    told = dict(re.findall(r"^ {6}(\w+): (.+)$", block, re.MULTILINE))
    assert told.pop("common") == "cathode"
    names = ("LEADER", "FOLLOWER", "LEARNER", "ELECTION", "OFFLINE", "CUT_OFF")
    assert told == {
        name.lower(): DISTINCT_PATTERNS[getattr(status_led, name)].value for name in names
    }


def test_the_columns_and_fields_of_the_status_are_all_explained() -> None:
    assert " ".join(column.title for column in COLUMNS) in re.sub(r" +", " ", STATUS)
    counts = dict.fromkeys(("term", "leader", "voted_for", "last_index", "commit_index"), 0)
    status = NodeStatus(
        id=1, name="pi1", cluster_id=0, replica_id=0, condition="running", role="follower",
        applied_index=0, durable_index=0, **counts,
    )  # fmt: skip
    fields = status_document(status, highest_index=0, leader=None)
    reference = PAGES["docs/REFERENCE.md"].split("### NodeStatus\n")[1].split("\n#")[0]
    assert [name for name in fields if not re.search(f"`{name}[`:]", STATUS + reference)] == []


def test_every_client_of_a_broker_logs_in() -> None:
    commands = re.findall(r"mosquitto_[ps]ub -.*", TEXT)
    assert commands
    without_login = [command for command in commands if " -P " not in command]
    assert without_login == ["mosquitto_sub -v -t sensors/#"]  # the recorder has it in a file
    assert "allow_anonymous" not in TEXT
