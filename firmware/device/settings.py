"""Reads settings.json, which `python3 -m firmware setup` writes for each device.

Every value is checked, because MicroPython's `json` also accepts a file that is cut short.
"""

import json
from dataclasses import dataclass
from typing import Any

from raftpi.raft.configuration import Timing

FORMAT = 1
MIN_MEMBERS = 3
MAX_MEMBERS = 7
SECRET_BYTES = 32
CLUSTER_ID_BYTES = 8
# A Pico W needs GPIO 23, 24, 25 and 29 for its radio.
_PINS = list(range(23)) + [26, 27, 28]
_PWM_CHANNEL_COUNT = 16


class SettingsError(Exception):
    """The settings are missing or not valid. The message names the cause."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Wifi:
    """The network to join. The password of an open network is empty."""

    ssid: str
    password: str
    country: str
    netmask: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Led:
    """The GPIO numbers of red, green and blue. With a common anode, a low pin is on."""

    pins: list[int]
    common_anode: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """The settings of one device. `members[i]` is the IP address and port of member i + 1."""

    cluster: bytes
    id: int
    members: list[tuple[str, int]]
    member_key: bytes
    client_key: bytes
    timing: Timing
    wifi: Wifi
    led: Led


def load(path: str) -> Settings:
    """Return the settings in a file. Raises SettingsError."""
    try:
        return parse(read_document(path))
    except SettingsError as error:
        raise SettingsError(f"{path}: {error}")


def read_document(path: str) -> Any:
    """Return the JSON in a file of this format. Raises SettingsError."""
    try:
        with open(path, "rb") as file:
            data = file.read()
    except OSError:
        raise SettingsError("the file is missing or cannot be read")
    if data.startswith(b"\xef\xbb\xbf"):
        data = data[3:]
    _require(data[:2] not in (b"\xff\xfe", b"\xfe\xff"), "the file is UTF-16; save it as UTF-8")
    _require(data.rstrip().endswith(b"}"), "the file is cut short; copy it again")
    try:
        document = json.loads(data.decode())
    except ValueError:
        raise SettingsError("the file is cut short, or is not JSON in UTF-8")
    _require(_field(document, "format", int) == FORMAT, "the file is for another version")
    return document


def parse(document: Any) -> Settings:
    """Return the settings in a JSON document. Raises SettingsError."""
    members = parse_members(document)
    member_id = _field(document, "id", int)
    _require(1 <= member_id <= len(members), f"id must be from 1 to {len(members)}")
    return Settings(
        cluster=parse_hex(document, "cluster", CLUSTER_ID_BYTES),
        id=member_id,
        members=members,
        member_key=parse_hex(document, "member_key", SECRET_BYTES),
        client_key=parse_hex(document, "client_key", SECRET_BYTES),
        timing=parse_timing(document),
        wifi=_parse_wifi(_field(document, "wifi", dict)),
        led=_parse_led(_field(document, "led", dict)),
    )


def parse_members(document: Any) -> list[tuple[str, int]]:
    """Return the IP address and port of each member."""
    members: list[tuple[str, int]] = []
    for text in _field(document, "members", list):
        host, _, port = str(text).partition(":")
        valid = _is_ip_address(host) and _is_number(port, 1, 65535)
        _require(valid, f"{text} is not an address like 192.168.1.201:7101")
        _require((host, int(port)) not in members, f"two members have the address {text}")
        members.append((host, int(port)))
    _require(
        MIN_MEMBERS <= len(members) <= MAX_MEMBERS,
        f"a cluster has {MIN_MEMBERS} to {MAX_MEMBERS} members, not {len(members)}",
    )
    return members


def parse_hex(document: Any, name: str, size_bytes: int) -> bytes:
    """Return the bytes of a field of hexadecimal digits."""
    text = _field(document, name, str)
    valid = len(text) == 2 * size_bytes and not text.lower().strip("0123456789abcdef")
    _require(valid, f"{name} must have {2 * size_bytes} hexadecimal digits")
    return bytes.fromhex(text)


def parse_timing(document: Any) -> Timing:
    """Return the timing, which the file has in milliseconds."""
    times_us = [1000 * ms for ms in _three_numbers(document, "timing_ms")]
    try:
        return Timing(
            heartbeat_us=times_us[0], election_min_us=times_us[1], election_max_us=times_us[2]
        )
    except ValueError as error:
        raise SettingsError(f"timing_ms: {error}")


def _parse_wifi(document: Any) -> Wifi:
    ssid, password, country, netmask = [
        _field(document, name, str) for name in ("ssid", "password", "country", "netmask")
    ]
    _require(1 <= len(ssid.encode()) <= 32, "the SSID must have 1 to 32 bytes")
    _require(
        not password or 8 <= len(password.encode()) <= 63,
        "the Wi-Fi password must have 8 to 63 bytes, or none for an open network",
    )
    _require(
        len(country) == 2 and all("A" <= letter <= "Z" for letter in country),
        "the country must be two capital letters, like DE or US",
    )
    _require(_is_ip_address(netmask), "the netmask must look like 255.255.255.0")
    return Wifi(ssid=ssid, password=password, country=country, netmask=netmask)


def _parse_led(document: Any) -> Led:
    pins = _three_numbers(document, "pins")
    _require(
        len(set(pins)) == 3 and all(pin in _PINS for pin in pins),
        "the pins must be three different GPIO numbers of a Pico W: 0 to 22, or 26 to 28",
    )
    _require(
        len({pin % _PWM_CHANNEL_COUNT for pin in pins}) == 3,
        "two pins that are 16 apart share a PWM channel; choose another one",
    )
    return Led(pins=pins, common_anode=_field(document, "common_anode", bool))


def _three_numbers(document: Any, name: str) -> list[int]:
    numbers: list[int] = _field(document, name, list)
    _require([type(one) for one in numbers] == [int] * 3, f"{name} must be three whole numbers")
    return numbers


def _is_ip_address(text: str) -> bool:
    return [_is_number(part, 0, 255) for part in text.split(".")] == [True] * 4


def _is_number(text: str, lowest: int, highest: int) -> bool:
    # No leading zero: some libraries read 010 as eight.
    digits = 0 < len(text) <= 5 and not text.strip("0123456789")
    return digits and str(int(text)) == text and lowest <= int(text) <= highest


def _field(document: Any, name: str, kind: type) -> Any:
    _require(isinstance(document, dict) and name in document, f"{name} is missing")
    _require(type(document[name]) is kind, f"{name} must be of the type {kind.__name__}")
    return document[name]


def _require(condition: bool, message: str) -> None:
    if not condition:
        raise SettingsError(message)
