"""The script that collects information about a board."""

import json
from pathlib import Path

import pytest

from tests.deployment.ansible.paths import load

survey = load("files/survey.py")
SECRET = "S" * 40


def test_only_the_public_key_of_a_key_file_is_reported(tmp_path: Path) -> None:
    path = tmp_path / "node.key"
    assert survey.public_key(path) == ""
    path.write_text(f'public = "PPP"\nsecret = "{SECRET}"\n')
    assert survey.public_key(path) == "PPP"


def test_a_damaged_key_file_is_reported_without_its_content(tmp_path: Path) -> None:
    path = tmp_path / "node.key"
    path.write_text(f'public = "PPP"\nsecret = {SECRET}"\n')
    with pytest.raises(SystemExit) as caught:
        survey.public_key(path)
    assert str(path) in str(caught.value)
    assert "move it away" in str(caught.value)
    assert "SS" not in str(caught.value)


def test_packages_are_missing_only_if_python_cannot_import_them(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    installed = {"zmq", "msgpack"}
    monkeypatch.setattr(survey, "can_import", lambda name: name in installed)
    assert survey.missing_packages(()) == ["python3-systemd"]
    led = ["python3-gpiozero", "python3-lgpio", "python3-systemd"]
    assert survey.missing_packages(("lamp", "lgpio")) == led
    assert "python3-starlette" in survey.missing_packages(("web",))
    monkeypatch.setattr(survey, "can_import", lambda _: True)
    assert survey.missing_packages(("lamp",)) == []


def test_needed_packages_that_apt_may_remove_are_found(tmp_path: Path) -> None:
    path = tmp_path / "extended_states"
    assert survey.automatic_packages((), path) == []
    marks = {"python3-zmq": 0, "python3-msgpack": 1, "python3-uvicorn": 1, "borgbackup": 1}
    entry = "Package: {}\nArchitecture: arm64\nAuto-Installed: {}\n\n"
    path.write_text("".join(entry.format(*one) for one in marks.items()))
    assert survey.automatic_packages((), path) == ["python3-msgpack"]
    assert survey.automatic_packages(("web",), path) == ["python3-msgpack", "python3-uvicorn"]


def test_a_module_may_have_a_missing_parent() -> None:
    assert survey.can_import("json.decoder")
    assert not survey.can_import("no_such_package.daemon")


def test_missing_or_damaged_settings_are_empty(tmp_path: Path) -> None:
    path = tmp_path / "raftpi.toml"
    assert survey.settings(path) == {}
    path.write_text("[node]\nid = 1\n")
    assert survey.settings(path) == {"node": {"id": 1}}
    path.write_text("[node")
    assert survey.settings(path) == {}


def test_a_node_that_was_started_before_has_data(tmp_path: Path) -> None:
    document = {"node": {"data": str(tmp_path)}}
    assert not survey.has_data(document)
    (tmp_path / "identity").touch()
    assert survey.has_data(document)


def test_the_units_of_raftpi_are_hashed(tmp_path: Path) -> None:
    (tmp_path / "raftpi-led.service.d").mkdir()
    for name in ("raftpi.service", "other.service", "raftpi-led.service.d/ansible.conf"):
        (tmp_path / name).write_text("[Service]\n")
    assert sorted(survey.file_hashes(tmp_path)) == ["ansible.conf", "raftpi.service"]


def test_only_the_users_lines_count_as_an_own_core_clock(tmp_path: Path) -> None:
    config = tmp_path / "config.txt"
    assert not survey.strip(tmp_path, config)["has_own_clock"]
    ours = "#core_freq=1\n# BEGIN raftpi's strip\ncore_freq=250\n# END raftpi's strip\n"
    for users, is_own in (
        ("", False),
        ("core_freq_min=400", True),
        ("gpu_freq=600\r\n", True),
        ("core_freq_fixed=1", True),
        ("core_freq_fixed=0", False),
    ):
        config.write_text(ours + users)
        assert survey.strip(tmp_path, config)["has_own_clock"] == is_own


@pytest.mark.parametrize(
    ("group", "members", "mode", "is_needed"),
    [
        ("gpio", [], 0o660, False),
        ("gpio", [], 0o600, True),
        ("root", [], 0o600, True),
        ("root", [], 0o666, False),
        ("dialout", ["anna"], 0o660, True),
        ("dialout", ["raftpi-led"], 0o660, False),
    ],
)
def test_only_pins_that_the_led_cannot_open_get_a_rule(
    tmp_path, monkeypatch, group, members, mode, is_needed
):
    assert not survey.needs_gpio_rule(tmp_path)
    chip = tmp_path / "gpiochip0"
    chip.touch()
    chip.chmod(mode)
    entry = survey.grp.struct_group((group, "x", chip.stat().st_gid, members))
    monkeypatch.setattr(survey.grp, "getgrall", lambda: [entry])
    assert survey.needs_gpio_rule(tmp_path) == is_needed


def test_all_units_are_reported_even_without_systemd(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(survey, "output", lambda *_: "")
    assert survey.read_units()["raftpi.service"]["ActiveState"] == ""
    printed = "Id=raftpi.service\nActiveState=active\n\nId=raftpi-led.service\nActiveState=failed\n"
    monkeypatch.setattr(survey, "output", lambda *_: printed)
    assert survey.read_units()["raftpi.service"]["ActiveState"] == "active"
    assert survey.read_units()["raftpi-led.service"]["ActiveState"] == "failed"


def test_the_output_of_nmcli_is_parsed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    answers = {
        "device": "uuid-1\n10.0.0.1\n10.0.0.1 | 10.0.0.3\n",
        "connection": "Wired connection 1\n802-3-ethernet\nmanual\n10.0.0.2/24\n10.0.0.1\n\n",
    }
    monkeypatch.setattr(
        survey, "output", lambda *words: next(answers[word] for word in words if word in answers)
    )
    assert survey.connection("eth0") == {
        "uuid": "uuid-1",
        "gateway": "10.0.0.1",
        "dns": ["10.0.0.1", "10.0.0.3"],
        "ipv4.method": "manual",
        "ipv4.addresses": "10.0.0.2/24",
        "ipv4.gateway": "10.0.0.1",
        "ipv4.dns": "",
    }


def test_a_missing_command_has_no_output() -> None:
    assert survey.output("/no/such/command") == ""
    assert survey.output("false") == ""


@pytest.mark.parametrize("method", ["auto", "shared"])
def test_a_second_wifi_profile_is_no_fallback_for_the_cable(monkeypatch, method):
    wifi = "yes\n802-11-wireless\nwlan0\n\n"
    printed = {"show": "home::a\nother::b\n", "home": f"{wifi}auto", "other": wifi + method}
    monkeypatch.setattr(survey, "output", lambda *words: printed[words[-1]])
    assert survey.fallbacks() == {"has_second_profile": True, "has_fallback_profile": False}


@pytest.mark.parametrize(
    ("active", "other", "is_fallback"),
    [
        ("eth0", "usb0\n\nshared", False),
        ("", "usb0\n\nshared", False),
        ("", "usbecm0\nusb0", False),
        ("", "eth0\nbr0", True),
        ("eth0", "eth1\n\nmanual", False),
        ("eth0", "eth0\n\nmanual", True),
        ("eth0", "\n\nmanual", True),
        ("", "end0\n\nmanual", True),
    ],
)
def test_a_profile_of_another_device_is_no_fallback(monkeypatch, active, other, is_fallback):
    cable = "yes\n802-3-ethernet\n"
    listed = f"dhcp:{active}:Wired connection 1\nother::raftpi-fallback\ncopy::raftpi-eth0\n"
    printed = {"show": listed, "dhcp": f"{cable}\n\nauto", "other": cable + other}
    printed["copy"] = f"{cable}eth0\n\nmanual"
    monkeypatch.setattr(survey, "output", lambda *words: printed[words[-1]])
    assert set(survey.fallbacks().values()) == {is_fallback}


def test_a_floating_address_is_not_taken_for_one_of_the_board(monkeypatch):
    own, floating = {"local": "10.0.0.2", "prefixlen": 24}, {"local": "10.0.0.50", "prefixlen": 32}
    links = [{"ifname": "eth0", "addr_info": [own, floating | {"deprecated": True}]}]
    monkeypatch.setattr(survey, "output", lambda *_: json.dumps(links))
    assert survey.interfaces(False)["eth0"]["addresses"] == ["10.0.0.2/24"]


@pytest.mark.parametrize(
    ("status", "journal", "expected"),
    [
        ("install ok installed", "tmp.i", False),
        ("deinstall ok config-files", "tmp.i", False),
        ("install ok installed", "0000", True),
        ("install reinstreq half-installed", "tmp.i", True),
        ("install ok unpacked", "tmp.i", True),
        ("hold ok half-configured", "tmp.i", True),
        ("install ok triggers-pending", "tmp.i", True),
    ],
)
def test_unfinished_work_of_dpkg_is_found(tmp_path, status, journal, expected):
    assert not survey.has_unfinished_packages(tmp_path)
    (tmp_path / "status").write_text(f"Package: a\nStatus: {status}\nDescription: unpacked\n")
    (tmp_path / "updates").mkdir()
    (tmp_path / "updates" / journal).touch()
    assert survey.has_unfinished_packages(tmp_path) == expected
