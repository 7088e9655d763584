"""Settings that Ansible would drop, and variables that only look like them."""

import pytest

from installer import paths, slips
from tests import ROOT

HOSTS = "raftpi:\n  hosts:\n    pi1:\n      raftpi_id: 1\n"
VARS = HOSTS + "  vars:\n    raftpi_lamp_settings:\n      red: 17\n"
URL = "raftpi_heartbeat_url: https://example.org/secret"


def find(text):
    paths.INVENTORY.write_bytes(text.encode())
    return slips.find(paths.INVENTORY)


@pytest.mark.parametrize(
    "text",
    [
        *(VARS + " " * count + URL for count in (0, 2, 6)),
        *(f"{HOSTS}{' ' * count}vars:\n        {URL}" for count in (0, 4, 6)),
        *(f"{HOSTS}{' ' * n}pi2: {{ansible_host: b, raftpi_id: 2}}" for n in (0, 2, 6)),
        f"{HOSTS}    {URL}",
        f"{VARS}    raftpi_clients:\n      - name: a\n        {URL}",
        f"\ufeff{VARS}  {URL}".replace("\n", "\r\n"),
    ],
)
def test_a_wrong_indentation_is_named_with_its_line(text):
    (found,) = find(text)
    assert f"line {len(text.splitlines())}: raftpi_" in found
    assert "indentation" in found
    assert "secret" not in found


@pytest.mark.parametrize(
    "start", ["rafpi_", "ratfpi_", "raftpii_", "raftpy_", "Raftpi_", "raftpi-"]
)
def test_a_misspelt_name_is_named_with_its_meaning(start):
    (found,) = find(f"{VARS}    {start}web: true")
    assert found.endswith(f"line 8: {start}web has no effect. Did you mean raftpi_web?")


def test_group_vars_are_read_but_not_their_backups(home):
    (home / "group_vars").mkdir()
    for name in ("all.yml", "all.yml~", "all.bak"):
        (home / "group_vars" / name).write_text(f"{URL}\nrafpi_web: true")
    (found,) = find(VARS)
    assert "all.yml, line 2: rafpi_web" in found


@pytest.mark.parametrize(
    "text",
    [
        *(f"{VARS}    {name}: 1" for name in ("raspi_web", "raft_id", "craftpi_web", "rafpi_own")),
        VARS + "    rafpi_web: true\n    raftpi_web: '{{ rafpi_web }}'",
        VARS + "    mine: &mine {raftpi_web: true, again: *mine}",
        VARS + "    raftpi_lamp_environment: {RAFTPI_LAMP: 1}",
        VARS + "  children:\n    raftpi_web:\nraftpi_web:\n  hosts:\n    pi1:",
        f"shared: &shared\n  {URL}\n{VARS}    <<: [*shared]",
        "$ANSIBLE_VAULT;1.1;AES256\n6162",
        "",
        pytest.param((ROOT / "ansible/inventory.example.yml").read_text(), id="example"),
    ],
)
def test_what_the_owner_means_is_allowed(text):
    assert find(text) == []
