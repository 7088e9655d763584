"""The manual's files for cloud-init, checked by cloud-init and netplan of Debian 13."""

import subprocess
from pathlib import Path

import pytest
import yaml

from tests.deployment.boards.bench.image import BUILD_LIMIT_S, SUITE
from tests.deployment.boards.bench.shell import attempt, run
from tests.project.docs.blocks import blocks

NEEDS_ROOT = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow]

(USER_DATA,) = blocks("docs/OTHER_INSTALLATIONS.md", "yaml", "#cloud-config")
(CABLE,) = blocks("docs/OTHER_INSTALLATIONS.md", "yaml", "ethernets:")
(WIFI_LINES,) = blocks("docs/OTHER_INSTALLATIONS.md", "yaml", "wifis:")
LINES = CABLE.splitlines(keepends=True)
FIRST = LINES.index("  ethernets:\n")
WIFI = "".join([*LINES[:FIRST], WIFI_LINES, *LINES[FIRST + 3 :]])

READ_DATASOURCES = "from cloudinit.stages import Init; print(Init().cfg['datasource_list'])"


def inside(root: Path, *words: str) -> subprocess.CompletedProcess[str]:
    """Run a program of the unpacked system, without any network."""
    return attempt(["unshare", "--net", "chroot", str(root), *words])


@pytest.fixture(scope="module")
def system(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Unpack the packages. None of their scripts runs, and no service."""
    root = tmp_path_factory.mktemp("cloud-init") / "root"
    packages = "--include=base-files,cloud-init,python3-netplan"
    run(
        ["mmdebstrap", "--quiet", "--variant=extract", packages, SUITE, str(root)],
        timeout_s=BUILD_LIMIT_S,
    )
    # cloud-init imports requests, which needs the file that a script of this package would write.
    certificate = min((root / "usr/share/ca-certificates/mozilla").iterdir())
    (root / "etc/ssl/certs/ca-certificates.crt").write_bytes(certificate.read_bytes())
    # Even `cloud-init schema` tries the datasources of this list.
    (root / "etc/cloud/cloud.cfg.d/99_none.cfg").write_text("datasource_list: []\n")
    done = inside(root, "python3", "-c", READ_DATASOURCES)
    assert done.stdout == "[]\n", done.stderr
    return root


@pytest.mark.parametrize(
    ("kind", "text", "mistake"),
    [
        pytest.param("cloud-config", USER_DATA, "enable_ssh", id="user-data", marks=NEEDS_ROOT),
        pytest.param("network-config", CABLE, "      gate", id="cable", marks=NEEDS_ROOT),
        pytest.param("network-config", WIFI, "      gate", id="Wi-Fi", marks=NEEDS_ROOT),
    ],
)
def test_the_file_is_valid(system: Path, kind: str, text: str, mistake: str) -> None:
    command = ["cloud-init", "schema", "--schema-type", kind, "--config-file", "/file"]
    (system / "file").write_text(text, encoding="utf-8")
    done = inside(system, *command)
    assert (done.returncode, done.stdout) == (0, "Valid schema /file\n"), done.stderr
    # cloud-init ends with 0 also if it skips the check.
    (system / "file").write_text(f"{text}{mistake}: true\n", encoding="utf-8")
    done = inside(system, *command)
    assert (done.returncode, mistake.strip() in done.stdout + done.stderr) == (1, True)


def test_ssh_is_turned_on_as_raspberry_pi_imager_does_it() -> None:
    settings = yaml.safe_load(USER_DATA)
    assert ["systemctl", "enable", "--now", "ssh"] in settings["runcmd"]
    assert settings["user"]["ssh_authorized_keys"]
