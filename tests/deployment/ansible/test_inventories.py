"""Inventories as people save them: the playbook reads them, or ends with the cause."""

import codecs
import json
from pathlib import Path
from zipfile import ZipFile

import pytest

from tests.deployment.ansible.conftest import Run
from tests.deployment.ansible.paths import ROLE
from tests.deployment.ansible.test_level import run_tasks

pytestmark = [pytest.mark.slow, pytest.mark.limit_s(600)]

HERE = Path(__file__).parent
TEXT = """\
# für die Küche
raftpi:
  hosts:
    pi1:
      ansible_host: 10.0.0.1
      raftpi_id: 1
  vars:
    raftpi_people: [anna]
"""


def run_render(ansible: Run, inventory: Path) -> tuple[int, str]:
    """Render the templates on this computer. Return the exit code and everything printed."""
    wheel = inventory.with_name("raftpi-9.9-py3-none-any.whl")
    ZipFile(wheel, "w").close()
    given = {
        "directory": str(inventory.parent),
        "role_directory": str(ROLE),
        "raftpi_wheel": str(wheel),
    }
    words = ["-i", str(inventory), "-e", json.dumps(given), str(HERE / "render.yml")]
    done = ansible("ansible-playbook", *words)
    return done.returncode, " ".join((done.stdout + done.stderr).split())


def test_the_usual_forms_of_windows_are_read(ansible: Run, tmp_path: Path) -> None:
    path = tmp_path / "inventory.yml"
    path.write_bytes(codecs.BOM_UTF8 + TEXT.replace("\n", "\r\n").encode())
    code, printed = run_render(ansible, path)
    assert code == 0, printed
    assert "tcp://10.0.0.1:7101" in (tmp_path / "pi1-raftpi.toml").read_text()


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (TEXT.replace("      raftpi_id", "\traftpi_id").encode(), "Tabs are usually invalid"),
        (TEXT.encode("utf-16"), "must be UTF-8"),
        (TEXT.encode("latin-1"), "must be UTF-8"),
        (TEXT.replace("raftpi:", "boards:").encode(), "host pattern, ignoring: raftpi"),
        (TEXT.replace("id: 1", "id: 010").encode(), "`raftpi_id: 010`: write 10"),
        (TEXT.replace("[anna]", "5").encode(), "raftpi_people must be a list, not 5"),
        (
            TEXT.replace("people:", "strict: true\n    raftpi_peple:").encode(),
            "mean raftpi_people?",
        ),
    ],
    ids=["tab", "UTF-16", "Latin-1", "no group", "octal", "wrong type", "misspelt"],
)
def test_a_playbook_fails_with_the_cause(
    ansible: Run, tmp_path: Path, data: bytes, cause: str
) -> None:
    path = tmp_path / "inventory.yml"
    path.write_bytes(data)
    code, printed = run_render(ansible, path)
    assert code != 0
    assert cause in printed


@pytest.mark.soak
def test_single_values_and_similar_names_are_understood(ansible: Run, tmp_path: Path) -> None:
    path = tmp_path / "inventory.yml"
    path.write_text(TEXT.replace("[anna]", "anna\n    raftpi_dsn: 10.0.0.9"))
    code, printed = run_render(ansible, path)
    assert code == 0, printed
    assert "WARNING: raftpi has no variable raftpi_dsn; did you mean raftpi_dns?" in printed


@pytest.mark.soak
@pytest.mark.parametrize("is_strict", [False, True])
def test_people_without_an_account_are_reported(ansible, tmp_path, is_strict):
    given = {"raftpi_people": "root, no-such-user", "raftpi_strict": is_strict}
    given["raftpi_survey"] = {"people": []}
    printed = run_tasks(ansible, tmp_path, "check/people", **given)
    assert "pi2 has no account for no-such-user." in printed
    assert ("msg: continues" not in printed) == is_strict
