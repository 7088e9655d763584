"""The copy of the Wi-Fi profiles: when it follows a file, and when it is put back."""

import os
import stat
from pathlib import Path

import pytest

from tests.deployment.ansible.paths import load

wifi_copy = load("files/wifi_copy.py")
survey = load("files/survey.py")

YAML = "etc/netplan/90-NM-home.yaml"
KEYFILE = "etc/NetworkManager/system-connections/home.nmconnection"
PASSWORD = "tulip-and-rose"
NETPLAN = f"""\
network:
  wifis:
    wlan0:
      access-points:
        "home": {{password: {PASSWORD}}}
"""
INI = f"[connection]\ntype=wifi\n\n[wifi]\nssid=home\n\n[wifi-security]\npsk={PASSWORD}\n"
CABLE = "network:\n  ethernets:\n    eth0: {dhcp4: true}\n#      access-points:\n"
SYSTEMCTL = """\
#!/bin/sh
echo "$1" >> "$0.calls"
if [ "$1" = is-system-running ]; then echo "$SYSTEM_STATE"; fi
"""


class PowerCut(Exception):
    """Ends the program in the middle of its work."""


class Card:
    """The files of a board, and a systemctl that tells the state of its boot."""

    def __init__(self, root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.root = root
        self._monkeypatch = monkeypatch
        self.write("bin/systemctl", SYSTEMCTL).chmod(0o755)
        monkeypatch.setenv("PATH", str(root / "bin"))

    def write(self, name: str, text: str) -> Path:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def read(self, name: str) -> str:
        return (self.root / name).read_text()

    def run(self, state: str = "running") -> None:
        self._monkeypatch.setenv("SYSTEM_STATE", state)
        wifi_copy.main(self.root)

    def boot(self) -> None:
        self.run("initializing")

    def copies(self) -> list[Path]:
        return [path for path in (self.root / wifi_copy.COPIES).rglob("*") if path.is_file()]


@pytest.fixture
def card(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Card:
    return Card(tmp_path, monkeypatch)


@pytest.fixture
def copied(card: Card) -> Card:
    """Return a card whose profile has a copy."""
    card.write(YAML, NETPLAN)
    card.run()
    return card


@pytest.mark.parametrize(("name", "text"), [(YAML, NETPLAN), (KEYFILE, INI)], ids=["yaml", "ini"])
def test_an_empty_file_is_restored_at_a_boot_and_the_password_stays_secret(
    card: Card, capfd: pytest.CaptureFixture[str], name: str, text: str
) -> None:
    card.write("etc/netplan/cable.yaml", CABLE)
    card.write(name, text)
    card.run()
    path = card.write(name, "")
    card.boot()
    assert card.read(name) == text
    assert "daemon-reload" in card.read("bin/systemctl.calls")
    [copy] = card.copies()
    modes = [stat.S_IMODE(each.stat().st_mode) for each in (path, copy, copy.parent)]
    assert modes == [0o600, 0o600, 0o700]
    assert capfd.readouterr() == (f"{path} was empty, and was restored from its copy\n", "")
    assert [found for found in survey.paths(card.root) if "home" in found] == []


@pytest.mark.parametrize("state", ["starting", "running", "degraded", "maintenance", ""])
def test_nothing_is_restored_at_another_time(copied: Card, state: str) -> None:
    copied.write(YAML, "")
    copied.run(state)
    assert copied.read(YAML) == ""
    copied.boot()
    assert copied.read(YAML) == NETPLAN


def test_a_boot_with_a_working_profile_writes_nothing(copied: Card) -> None:
    paths = [copied.root / YAML, *copied.copies()]
    before = [(path.stat().st_ino, path.stat().st_ctime_ns) for path in paths]
    copied.boot()
    assert [(path.stat().st_ino, path.stat().st_ctime_ns) for path in paths] == before
    assert "daemon-reload" not in copied.read("bin/systemctl.calls")


def test_a_board_without_a_profile_gets_no_copy(card: Card) -> None:
    card.boot()
    assert not (card.root / wifi_copy.COPIES).exists()


@pytest.mark.parametrize(
    ("name", "text", "is_profile"),
    [
        ("etc/netplan/other.yaml", NETPLAN, True),
        ("usr/lib/netplan/a.yaml", '{"wifis": {"wlan0": {"access-points": {"a": {}}}}}', True),
        (KEYFILE, INI, True),
        ("etc/NetworkManager/system-connections/old", "[802-11-wireless]\nssid=a\n", True),
        ("run/NetworkManager/system-connections/a.nmconnection", INI, True),
        ("usr/lib/NetworkManager/system-connections/a.nmconnection", INI, True),
        (f"{YAML}.bak", NETPLAN, False),
        (f"{KEYFILE}~", INI, False),
    ],
)
def test_nothing_is_restored_while_a_profile_is_left(
    copied: Card, name: str, text: str, is_profile: bool
) -> None:
    copied.write(YAML, "")
    copied.write(name, text)
    copied.boot()
    assert copied.read(YAML) == ("" if is_profile else NETPLAN)
    assert copied.read(name) == text


def test_an_old_empty_file_stays_empty_when_the_owner_deletes_its_successor(copied: Card) -> None:
    copied.write(YAML, "")
    successor = copied.write(KEYFILE, INI)
    copied.boot()
    successor.unlink()
    copied.boot()
    assert copied.read(YAML) == ""
    assert copied.copies() == []


@pytest.mark.parametrize("state", ["running", "initializing"])
def test_the_copy_follows_a_new_password(copied: Card, state: str) -> None:
    changed = NETPLAN.replace(PASSWORD, "another-one")
    copied.write(YAML, changed)
    copied.run(state)
    copied.write(YAML, "")
    copied.boot()
    assert copied.read(YAML) == changed


@pytest.mark.parametrize("text", [CABLE, "\n", "# no Wi-Fi\n"])
def test_wifi_that_the_owner_took_out_of_a_file_does_not_return(copied: Card, text: str) -> None:
    copied.write(YAML, text)
    copied.boot()
    assert copied.read(YAML) == text

    copied.write(YAML, NETPLAN)
    copied.run()
    copied.write(YAML, text)
    copied.run()
    copied.write(YAML, "")
    copied.boot()
    assert copied.read(YAML) == ""


def test_a_deleted_profile_does_not_return_and_its_copy_is_deleted(copied: Card) -> None:
    (copied.root / YAML).unlink()
    copied.boot()
    assert not (copied.root / YAML).exists()
    assert copied.copies() == []


def test_a_renamed_profile_returns_only_under_its_new_name(copied: Card) -> None:
    renamed = (copied.root / YAML).rename(copied.root / "etc/netplan/new.yaml")
    copied.run()
    renamed.write_text("")
    copied.boot()
    assert renamed.read_text() == NETPLAN
    assert not (copied.root / YAML).exists()


def test_a_link_to_an_empty_file_stays(copied: Card) -> None:
    path = copied.root / YAML
    path.unlink()
    path.symlink_to(copied.write("empty", ""))
    copied.boot()
    assert path.is_symlink()
    assert path.read_text() == ""


def test_the_copy_stays_while_the_file_is_deleted_and_written_again(copied: Card) -> None:
    (copied.root / YAML).unlink()
    copied.run()
    copied.write(YAML, "")
    copied.run()
    copied.boot()
    assert copied.read(YAML) == NETPLAN


def test_a_change_during_the_copy_is_copied_too(
    card: Card, monkeypatch: pytest.MonkeyPatch
) -> None:
    changed = NETPLAN.replace(PASSWORD, "another-one")
    card.write(YAML, NETPLAN)
    monkeypatch.setattr(os, "fsync", lambda _: card.write(YAML, changed))
    card.run()
    assert [path.read_text() for path in card.copies()] == [changed]


@pytest.mark.parametrize("text", [f"{NETPLAN}# changed\n", ""], ids=["copy", "restoration"])
def test_a_power_cut_before_our_own_sync_loses_nothing(
    copied: Card, monkeypatch: pytest.MonkeyPatch, text: str
) -> None:
    def lose_half(descriptor: int) -> None:
        os.ftruncate(descriptor, len(NETPLAN) // 2)
        raise PowerCut

    copied.write(YAML, text)
    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", lose_half)
        with pytest.raises(PowerCut):
            copied.boot()
    assert copied.read(YAML) == text
    copied.write(YAML, "")
    copied.boot()
    assert copied.read(YAML) == NETPLAN
