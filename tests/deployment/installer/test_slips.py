"""Settings that Ansible would drop, and variables that only look like them."""

import pytest

from installer import paths
from installer.computer import inventory
from installer.prepare import slips
from raftpi.errors import UsageError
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
    assert slips.find_doubts(paths.INVENTORY) == []


ENTRIES = VARS + "    raftpi_one_board:\n"


@pytest.mark.parametrize(
    "text",
    [
        ENTRIES + "    heater:",
        ENTRIES + "    heater: {}",
        ENTRIES + "      pump: {}\n    heater: {address: 10.0.0.5, prefer: pi1}",
        ENTRIES
        + "      pump:\n        stop_s: 3\n    raftpi_web: true\n    heater: {calendar: daily}",
    ],
)
def test_an_entry_in_the_column_of_its_variable_is_named_but_is_no_error(text):
    assert find(text) == []
    (found,) = slips.find_doubts(paths.INVENTORY)
    assert f"line {len(text.splitlines())}: heater is a variable of its own" in found


@pytest.mark.parametrize(
    "text",
    [
        ENTRIES + "      heater:\n      pump: {address: 10.0.0.5}",
        ENTRIES + "    raftpi_clients:\n    ansible_user:\n    port: 1\n    users: []",
        ENTRIES + "    nas: {address: 10.0.0.5, share: photos}",
        ENTRIES + "    nas: {address: 10.0.0.5}\n    url: '{{ nas.address }}'",
        ENTRIES + "others:\n  vars:\n    nas: {address: 10.0.0.5}",
        VARS + "    nas: {address: 10.0.0.5}\n    raftpi_one_board:",
    ],
)
def test_own_variables_are_not_taken_for_entries(text):
    assert find(text) == slips.find_doubts(paths.INVENTORY) == []


def test_entries_in_group_vars_are_examined_too(home):
    (home / "group_vars").mkdir()
    (home / "group_vars/a.yml").write_text("raftpi_one_board:\nheater:\n  boards: [pi1]")
    (home / "group_vars/b.yml").write_text("raftpi_one_board:\n  job: {calendar: *:0/15}")
    find(VARS)
    column, quotes = slips.find_doubts(paths.INVENTORY)
    assert "a.yml, line 2: heater is a variable" in column
    assert "b.yml, line 2: in YAML" in quotes


@pytest.mark.parametrize(
    ("settings", "calendar"),
    [
        ("{calendar: *:0/15}", "*:0/15"),
        ("{calendar: *:0,30, boards: [pi1]}", "*:0,30"),
        ("\n        calendar: *-*-* 03:00  # at night", "*-*-* 03:00"),
        ("\r\n        calendar: *:0/15\r\n", "*:0/15"),
    ],
)
def test_an_unquoted_calendar_is_refused_with_its_right_spelling(settings, calendar):
    text = f"{ENTRIES}      # calendar: *:00\n      job: {settings}"
    find(text)
    with pytest.raises(UsageError) as refusal:
        inventory.check_syntax()
    line = len(text.splitlines())
    assert f"line {line}: in YAML, a text that begins with * needs quotes" in str(refusal.value)
    assert str(refusal.value).endswith(f'Write calendar: "{calendar}"')
    find(text.replace(calendar, f'"{calendar}"'))
    inventory.check_syntax()


BROKER = "    raftpi_one_board: &first\n      mosquitto: {address: 192.168.1.50}\n      heater:\n"


@pytest.mark.parametrize(
    ("second", "lost"),
    [
        ("{dnsmasq: {}}", "heater, mosquitto"),
        ("", "heater, mosquitto"),
        ("{mosquitto: {check: secret}}", "heater"),
        ("{heater.service: {}, mosquitto: {}, dnsmasq: {}}", None),
        ("{<<: *first, dnsmasq: {}}", None),
        ("'{{ mine }}'", None),
    ],
)
def test_services_that_a_second_recipe_replaces_are_named(second, lost):
    found = find(f"{VARS}{BROKER}    raftpi_web: true\n    raftpi_one_board: {second}\n")
    expected = f"{paths.INVENTORY}, line 8: raftpi_one_board {slips.REPEATED.format(lost)}"
    assert found == ([expected] if lost else [])


def test_each_replaced_recipe_in_group_vars_is_named(home):
    (home / "group_vars").mkdir()
    recipes = [f"raftpi_one_board:\r\n  {name}: {{}}\r\n" for name in "abc"]
    (home / "group_vars/all.yml").write_text("".join(recipes))
    first, second = find(VARS)
    assert "line 1: " in first
    assert "are lost: a." in first
    assert "are lost: b." in second


def test_services_that_a_second_vars_replaces_are_named():
    second = "  vars:\n    dhcp_router: 192.168.1.1\n"
    (found,) = find(VARS + BROKER + second)
    assert found.endswith(f"line 5: vars {slips.REPEATED.format('heater, mosquitto')}")
    assert find(VARS + second + BROKER) == []
