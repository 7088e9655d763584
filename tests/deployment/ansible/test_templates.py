"""The configuration files for the example inventory are valid for raftpi."""

import json
import re
from pathlib import Path
from zipfile import ZipFile

import pytest

from installer.rules.toml import with_members
from raftpi.config.file import load_config
from tests.deployment.ansible.conftest import Run
from tests.deployment.ansible.paths import PLAYBOOKS, ROLE

HERE = Path(__file__).parent
BOARDS = ("pi4", "zero1", "zero2")
# A public key may contain what looks like a template of Ansible.
CLIENT = {"name": "anna", "role": "ordinary", "public": "{{%#abc{%" + "a" * 31}

pytestmark = [pytest.mark.slow, pytest.mark.limit_s(600)]


@pytest.fixture(scope="module")
def rendered(ansible: Run, tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("rendered")
    wheel = directory / "raftpi-9.9-py3-none-any.whl"
    ZipFile(wheel, "w").close()
    done = render(ansible, directory, all_files=True, raftpi_wheel=str(wheel))
    assert done == 0
    return directory


def render(ansible: Run, directory: Path, *, all_files: bool = False, **variables: object) -> int:
    if not all_files:  # each takes half a second
        variables["wanted"] = ["pi4-raftpi.toml"]
    given = variables | {
        "directory": str(directory),
        "role_directory": str(ROLE),
        "raftpi_clients": [CLIENT],
        "raftpi_lamp_environment": {"NOTE": 'a "b" 100%'},
    }
    inventory = PLAYBOOKS / "inventory.example.yml"
    environment = ["-i", str(inventory), "-e", json.dumps(given), str(HERE / "render.yml")]
    done = ansible("ansible-playbook", *environment)
    print(done.stdout, done.stderr)
    return done.returncode


def test_every_board_of_the_example_has_a_valid_configuration(rendered: Path) -> None:
    configs = [load_config(str(rendered / f"{name}-raftpi.toml")) for name in BOARDS]
    assert [config.node.id for config in configs] == [1, 2, 3]
    assert [config.me.name for config in configs] == list(BOARDS)
    assert {config.members for config in configs} == {configs[0].members}
    assert {config.cluster.timing_name for config in configs} == {"wifi"}
    assert configs[0].me.peer == "tcp://192.168.1.11:7101"
    assert not any(config.chaos.enabled for config in configs)
    assert not any(config.warnings for config in configs)


def test_new_members_give_the_file_that_the_template_would(rendered: Path) -> None:
    text = (rendered / "pi4-raftpi.toml").read_text()
    tables = text[text.index("[[member]]") : text.index("# The daemon does not use")]
    assert "192.168.1.12" in tables
    assert with_members(text.replace("192.168.1.12", "10.0.0.1"), tables) == text


def test_the_example_has_both_types_of_led(rendered: Path) -> None:
    lamps = [load_config(str(rendered / f"{name}-raftpi.toml")).lamp for name in BOARDS]
    assert [lamp.common for lamp in lamps] == ["cathode", "cathode", "anode"]
    assert (lamps[2].red, lamps[2].green, lamps[2].blue) == (5, 6, 13)


def test_the_environment_of_the_led_service_is_quoted(rendered: Path) -> None:
    lines = (rendered / "pi4-lamp.conf").read_text().splitlines()
    assert "Environment=GPIOZERO_PIN_FACTORY=lgpio" in lines
    assert 'Environment="NOTE=a \\"b\\" 100%%"' in lines


def test_network_and_watchdog_are_configured(rendered: Path) -> None:
    network = (rendered / "zero1-network.conf").read_text()
    assert "\nwifi.powersave=2\n" in network
    assert "\nignore-carrier=yes\n" in network
    assert "\nRuntimeWatchdogSec=14s\n" in (rendered / "zero1-watchdog.conf").read_text()


def test_a_missing_wheel_is_reported_with_the_command_to_build_it(
    ansible: Run, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert render(ansible, tmp_path, raftpi_wheel="") != 0
    assert "make wheel" in capsys.readouterr().out


def test_an_insecure_network_needs_no_keys(ansible: Run, tmp_path: Path) -> None:
    wheel = tmp_path / "raftpi-9.9-py3-none-any.whl"
    ZipFile(wheel, "w").close()
    assert render(ansible, tmp_path, raftpi_wheel=str(wheel), raftpi_insecure_network=True) == 0
    config = load_config(str(tmp_path / "pi4-raftpi.toml"))
    assert config.security.insecure_network
    assert config.security.keys is None


def test_a_dashboard_for_the_network(ansible: Run, tmp_path: Path) -> None:
    wheel = tmp_path / "raftpi-9.9-py3-none-any.whl"
    ZipFile(wheel, "w").close()
    given = {
        "raftpi_wheel": str(wheel),
        "raftpi_web": True,
        "raftpi_web_listen": "0.0.0.0:8000",
        "raftpi_web_settings": {"certificate": "/etc/raftpi/web.pem"},
    }
    assert render(ansible, tmp_path, **given, raftpi_web_tokens="tokens.toml") == 0
    path = tmp_path / "pi4-raftpi.toml"
    web = load_config(str(path)).web
    assert (web.listen.host, str(web.tokens)) == ("0.0.0.0", "/etc/raftpi/web-tokens.toml")
    assert str(web.certificate) == "/etc/raftpi/web.pem"
    assert load_config(str(path)).members[1].web == "https://192.168.1.12:8000"
    # The daemon reads only what comes before [lamp], so a change of [web] must not restart it.
    assert path.read_text().index("[lamp]") < path.read_text().index("[web]")


def test_new_settings_are_written_only_when_a_release_that_knows_them_is_selected(
    ansible, tmp_path
):
    # The real tasks, without owner. A copy of the file is made where the link changes.
    tasks = (ROLE / "tasks/restart/select_release.yml").read_text().split("\n\n")
    file = tmp_path / "{{ inventory_hostname }}"
    copy = f"- ansible.builtin.command: cp {file} {file}.before"
    tasks = [copy if "dest: /opt/raftpi/current" in task else task for task in tasks]
    text = "\n".join(task for task in tasks if task == copy or "template: " in task)
    text = re.sub(r"\n +(owner|group): .*", "", text)
    text = text.replace("/etc/raftpi/raftpi.toml", str(file)).replace(
        "src: ", f"src: {ROLE}/templates/"
    )
    current = f"sh {tmp_path}/current {file} {{{{ old_code }}}}"
    (tmp_path / "current").write_text('test -e "$1.before" || exit "$2"')
    (tmp_path / "tasks.yml").write_text(text.replace("/usr/local/bin/raftpi", current))
    playbook = tmp_path / "play.yml"
    first_tasks = (HERE / "render.yml").read_text().partition("    - name: Render\n")[0]
    playbook.write_text(f"{first_tasks}    - ansible.builtin.import_tasks: tasks.yml\n")
    # The exit codes of `raftpi node --check`, of the old and of the new release.
    codes = {"unknown": (10, 0), "known": (12, 12), "first": (1, 0), "wrong": (10, 10)}
    hosts = {
        name: {"raftpi_id": n, "old_code": old, "new_code": new}
        for n, (name, (old, new)) in enumerate(codes.items(), 1)
    }
    for name in hosts:
        (tmp_path / name).write_text("")
    (tmp_path / "hosts.yml").write_text(json.dumps({"raftpi": {"hosts": hosts}}))
    wheel = tmp_path / "raftpi-9.9-py3-none-any.whl"
    ZipFile(wheel, "w").close()
    given = {"role_directory": str(ROLE), "raftpi_wheel": str(wheel), "raftpi_has_strip": True}
    given["raftpi_new_command"] = f"sh {tmp_path}/current never {{{{ new_code }}}}"
    done = ansible(
        "ansible-playbook", "-i", tmp_path / "hosts.yml", "-e", json.dumps(given), playbook
    )
    assert re.findall(r"(\w+) +: .* failed=1", done.stdout) == ["wrong"], done.stdout + done.stderr
    written = sorted(
        p.name for p in tmp_path.glob("*") if p.is_file() and "[strip]" in p.read_text()
    )
    assert written == ["first", "first.before", "known", "known.before", "unknown"]
