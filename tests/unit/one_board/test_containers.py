"""Which units are unsafe with Docker. tests/deployment/containers has the real engines."""

import re

import pytest

from raftpi.one_board.install import containers
from tests.project.docs.blocks import blocks

OUTLASTS = "can run longer than the unit"
RESTARTS = "starts it again after a power cut"
KILL = "ExecStopPost=docker rm --force web"


@pytest.fixture
def warning_of(monkeypatch):
    """Return a function that gives the warning for the text of a unit."""

    def warning(text):
        monkeypatch.setattr(containers, "systemctl", lambda *words: show(text, *words))
        return containers.container_hazard("stack.service")

    return warning


def show(text, verb, option, unit):
    """Return what `systemctl show` of systemd 257 prints for the commands of a unit."""
    assert (verb, unit) == ("show", "stack.service")
    lines = []
    for line in text.splitlines():
        setting, _, value = line.partition("=")
        if setting in option.removeprefix("--property=").split(","):
            command = value.lstrip("-").replace("'", "")
            lines.append(
                f"{setting}={{ path={command.split()[0]} ; argv[]={command} ; ignore_errors=no ; "
                "start_time=[n/a] ; stop_time=[n/a] ; pid=0 ; code=(null) ; status=0/0 }\n"
            )
    return "".join(lines)


@pytest.mark.parametrize(
    "text",
    [
        "ExecStart=docker compose up -d\nExecStop=docker compose down",
        "ExecStart=/usr/bin/docker compose -f /opt/a.yml --project-name a up",
        "ExecStart=/usr/local/bin/docker-compose --ansi=never up",
        "ExecStart=sh -c 'cd /opt/stack&&docker compose up'",
        "ExecStart=docker compose run --rm backup",
        "ExecStart=docker --context default container start web\nExecStop=docker stop web",
        "ExecStart=docker run --restart unless-stopped web",
        "ExecStartPre=docker start web\nExecStartPre=true\nExecStart=sleep infinity",
        "ExecStart=docker compose up\nExecStopPost=docker compose down --timeout 05",
    ],
)
def test_the_usual_units_get_both_causes(warning_of, text):
    warning = warning_of(text)
    assert warning.startswith("stack.service ")
    assert OUTLASTS in warning
    assert RESTARTS in warning
    assert warning.endswith("examples/containers/README.md")


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("ExecStart=docker run --rm web", OUTLASTS),
        ("ExecStart=docker run --restart=no web\nExecStop=docker stop web", OUTLASTS),
        ("ExecStart=docker run web\nExecStopPost=docker rm web", OUTLASTS),
        ("ExecStartPre=docker update --restart no web\nExecStart=docker start -a web", OUTLASTS),
        (f"ExecStart=docker run --name web --restart=always web\n{KILL}", RESTARTS),
        (f"ExecStartPre=docker start db\nExecStart=docker run web\n{KILL}", RESTARTS),
        (
            f"ExecStart=docker start web\nExecStartPost=docker update --restart=no web\n{KILL}",
            RESTARTS,
        ),
        ("ExecStart=docker compose up\nExecStopPost=docker compose down -t 0", RESTARTS),
    ],
)
def test_only_the_cause_that_applies_is_named(warning_of, text, cause):
    warning = warning_of(text)
    assert [known for known in (OUTLASTS, RESTARTS) if known in warning] == [cause]


@pytest.mark.parametrize(
    "text",
    [
        "",
        "After=docker.service\nExecStart=/opt/docker/heater start",
        "ExecStart=/usr/bin/backup /var/lib/docker run",
        "ExecStart=/usr/bin/lazydocker start",
        "ExecStart=docker exec db pg_ctl start",
        "ExecStart=sh -c 'docker system prune --force; heater start'",
        "ExecStart=/usr/bin/podman run --cgroups=split --rm docker.io/library/nginx",
        f"ExecStart=docker run --rm --name web web\n{KILL}",
    ],
)
def test_other_units_get_no_warning(warning_of, text):
    assert warning_of(text) is None


def test_the_recipe_of_the_manual_gets_no_warning_and_needs_its_precautions(warning_of):
    (recipe,) = blocks("examples/containers/README.md", "ini", "docker compose")
    assert warning_of(recipe) is None
    assert RESTARTS in warning_of(re.sub(r".*docker update.*", "", recipe))
    assert OUTLASTS in warning_of(recipe.replace("ExecStopPost=", "ExecStop="))
