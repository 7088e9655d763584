"""Writing the settings of a cluster, and reading them in both Pythons."""

import json
import shutil
import subprocess
import sys

import pytest

from firmware.client import load_client_settings
from firmware.device import settings
from firmware.setup import settings_path, setup
from raftpi.errors import ConfigurationError, Refused, UsageError
from raftpi.raft.configuration import PROFILES

ADDRESSES = ["192.168.1.201", "192.168.1.202", "192.168.1.203"]
WIFI = {"ssid": "Küche 🏠", "password": 'p"ä\\ß €😀 w', "country": "DE"}


@pytest.fixture
def directory(tmp_path):
    setup(tmp_path / "cluster", ADDRESSES, **WIFI)
    return tmp_path / "cluster"


def contents(directory):
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def load(directory, member=1):
    return settings.load(str(settings_path(directory, member)))


def test_a_new_cluster_has_its_own_keys_in_private_files(directory, tmp_path):
    first, client = load(directory), load_client_settings(directory)
    assert [load(directory, member).id for member in (1, 2, 3)] == [1, 2, 3]
    assert load(directory, 3).member_key == first.member_key != first.client_key
    assert first.members == client.members == [(host, 7101) for host in ADDRESSES]
    assert (first.timing, first.led.pins) == (PROFILES["wifi"], [13, 14, 15])
    assert client.client_key == first.client_key
    assert first.member_key.hex() not in (directory / "client.json").read_text()
    assert [path.stat().st_mode & 0o777 for path in contents(directory)] == [0o600] * 4
    setup(tmp_path / "other", ADDRESSES, **WIFI)
    other = load(tmp_path / "other")
    assert other.cluster != first.cluster
    assert not {other.member_key, other.client_key} & {first.member_key, first.client_key}


@pytest.mark.parametrize(
    ("change", "cause"),
    [
        ({"addresses": []}, "3 to 7 members, not 0"),
        ({"addresses": ADDRESSES[:2]}, "3 to 7 members, not 2"),
        ({"addresses": [f"10.0.0.{n}" for n in range(1, 9)]}, "3 to 7 members, not 8"),
        ({"addresses": [*ADDRESSES, "192.168.1.201"]}, "two members have"),
        ({"addresses": [*ADDRESSES, "192.168.1.201:7102"]}, "two members have"),
        ({"addresses": [*ADDRESSES, "192.168.2.204"]}, "not in the network"),
        ({"addresses": [*ADDRESSES, "192.168.1.0"]}, "network or broadcast"),
        ({"addresses": [*ADDRESSES, "192.168.1.255"]}, "network or broadcast"),
        ({"addresses": [*ADDRESSES, "192.168.1.256"]}, "not an address"),
        ({"addresses": [*ADDRESSES, "192.168.1.010"]}, "not an address"),
        ({"addresses": [*ADDRESSES, "192.168.1.204:0"]}, "not an address"),
        ({"addresses": [*ADDRESSES, "pico4"]}, "not an address"),
        ({"addresses": ["224.0.0.1", "224.0.0.2", "224.0.0.3"]}, "that a device can have"),
        ({"netmask": "255.0.255.0"}, "not a netmask"),
        ({"netmask": "0.0.0.255"}, "not a netmask"),
        ({"netmask": "24"}, "netmask must look like"),
        ({"ssid": ""}, "SSID must have 1 to 32"),
        ({"ssid": "ä" * 17}, "SSID must have 1 to 32"),
        ({"ssid": "K\udcfcche"}, "UTF-8"),
        ({"password": "1234567"}, "8 to 63"),
        ({"password": "x" * 64}, "8 to 63"),
        ({"password": None}, "password is missing"),
        ({"country": "GER"}, "two capital letters"),
        ({"country": "UK"}, "GB"),
        ({"pins": [13, 14]}, "three whole numbers"),
        *[({"pins": [13, 14, pin]}, "GPIO numbers") for pin in (-1, 14, 23, 24, 25, 29, 30)],
        *[({"pins": pins}, "16 apart") for pins in ([0, 1, 16], [28, 12, 13])],
    ],
)
def test_what_a_device_cannot_use_is_refused_before_anything_is_written(tmp_path, change, cause):
    with pytest.raises(UsageError, match=cause):
        setup(tmp_path / "cluster", **{"addresses": ADDRESSES, **WIFI, **change})
    assert not list(tmp_path.iterdir())


def test_a_second_run_changes_only_what_is_given(directory):
    path = settings_path(directory, 2)
    path.write_bytes(path.read_bytes().replace(b"false", b"true"))  # this LED has a common anode
    before = contents(directory)
    setup(directory, password="another password")
    old = json.dumps(WIFI["password"], ensure_ascii=False).encode()
    assert contents(directory) == {
        path: data.replace(old, b'"another password"') for path, data in before.items()
    }
    assert load(directory, 2).wifi.password == "another password"


def test_a_second_run_makes_lost_files_again(directory):
    before = contents(directory)
    shutil.rmtree(directory / "device-1")
    (directory / "client.json").unlink()
    setup(directory)
    assert contents(directory) == before


def test_a_second_run_refuses_another_number_of_members(directory):
    before = contents(directory)
    with pytest.raises(Refused, match="has 3 members"):
        setup(directory, [*ADDRESSES, "192.168.1.204"])
    assert contents(directory) == before


@pytest.mark.parametrize("name", ["client.json", "device-2/settings.json"])
def test_a_foreign_or_damaged_file_is_never_overwritten(directory, tmp_path, name):
    setup(tmp_path / "other", ADDRESSES, **WIFI)
    foreign = (tmp_path / "other" / name).read_bytes()
    for data, cause in [(foreign, "different clusters"), (foreign[:-9], "cut short")]:
        (directory / name).write_bytes(data)
        before = contents(directory)
        with pytest.raises((Refused, ConfigurationError), match=cause):
            setup(directory, ADDRESSES, **WIFI)
        assert contents(directory) == before


def test_the_file_of_a_computer_alone_is_not_overwritten(directory):
    for member in (1, 2, 3):
        settings_path(directory, member).unlink()
    with pytest.raises(Refused, match="no device's settings"):
        setup(directory, ADDRESSES, **WIFI)


LOAD_EACH = """
import sys
from firmware.device import settings
for line in sys.stdin:
    try:
        wifi = settings.load(line.strip()).wifi
        print("ok", wifi.ssid.encode().hex(), wifi.password.encode().hex())
    except settings.SettingsError as error:
        print(error)
"""


@pytest.mark.parametrize("python", ["CPython", "MicroPython"])
@pytest.mark.slow
def test_a_file_is_read_as_written_or_the_cause_is_named(python, request, directory, tmp_path):
    data = settings_path(directory, 1).read_bytes()
    document = json.loads(data)

    def edited(**fields):
        return json.dumps(document | fields, ensure_ascii=False).encode()

    as_written = f"ok {WIFI['ssid'].encode().hex()} {WIFI['password'].encode().hex()}"
    cases = [
        (data, as_written),
        (b"\xef\xbb\xbf" + data.replace(b"\n", b"\r\n"), as_written),
        (None, "is missing"),
        (data.decode().encode("utf-16"), "UTF-16"),
        (data.decode().encode("latin-1", "replace"), "UTF-8"),
        (data.replace(b"false", b"False"), "not JSON"),
        (data.replace(b'"id"', b'"ID"'), "id is missing"),
        (edited(format=2), "another version"),
        (edited(id="1"), "id must be of the type int"),
        (edited(id=True), "id must be of the type int"),
        (edited(id=4), "id must be from 1 to 3"),
        (edited(members=[1, 2, 3]), "not an address"),
        (edited(member_key="ab"), "member_key must have 64"),
        (edited(client_key="0" * 31 + "g" + "0" * 32), "client_key must have 64"),
        (edited(timing_ms=[250, 1.5, 3]), "three whole numbers"),
        (edited(timing_ms=[250, 3000, 1500]), "timing_ms: "),
        (edited(wifi=None), "wifi must be of the type dict"),
        *[(data[:at], "cut short") for at in (0, 1, 100, data.index(b"}"), len(data) - 9)],
    ]
    paths = [tmp_path / f"{number}.json" for number in range(len(cases))]
    for path, (content, _) in zip(paths, cases, strict=True):
        if content is not None:
            path.write_bytes(content)
    program, folder = sys.executable, request.config.rootpath
    if python == "MicroPython":
        program = request.getfixturevalue("micropython")
        folder = request.getfixturevalue("built") / "lib"
    names = "".join(f"{path}\n" for path in paths)
    printed = subprocess.check_output(
        [program, "-c", LOAD_EACH], input=names, cwd=folder, text=True
    )
    for line, (_, expected) in zip(printed.splitlines(), cases, strict=True):
        assert expected in line
