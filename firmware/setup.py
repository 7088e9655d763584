"""Writes the settings and keys of a cluster: DIR/client.json and DIR/device-N/settings.json."""

import ipaddress
import json
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from firmware.client import CLIENT_FILE, load_client_settings
from firmware.device import settings
from raftpi.errors import ConfigurationError, Refused, UsageError
from raftpi.raft.configuration import PROFILES, Timing
from raftpi.system.durable_file import replace_file

PORT = 7101
NETMASK = "255.255.255.0"
PINS = (13, 14, 15)
_CLIENT_FIELDS = ("format", "cluster", "members", "client_key", "timing_ms")

Document = dict[str, Any]


def settings_path(directory: Path, member: int) -> Path:
    """Return the file that belongs on the device with this id."""
    return directory / f"device-{member}" / "settings.json"


def setup(
    directory: Path,
    addresses: Sequence[str] = (),
    *,
    ssid: str | None = None,
    password: str | None = None,
    country: str | None = None,
    netmask: str | None = None,
    pins: Sequence[int] | None = None,
    common_anode: bool | None = None,
    timing: Timing | None = None,
) -> list[Path]:
    """Write the files of a cluster, and return those of the devices in the order of ids.

    An address is IP or IP:PORT. A new cluster needs addresses, `ssid`, `password` and `country`. If
    the directory has a cluster, its id and keys stay, and so does all that is not given. Raises
    UsageError, Refused or ConfigurationError before it writes anything, and OSError.
    """
    earlier = earlier_documents(directory)
    first = next(iter(earlier.values()), None) or _new_document()
    members = [one if ":" in one else f"{one}:{PORT}" for one in addresses] or first["members"]
    if earlier and len(members) != len(first["members"]):
        raise Refused(
            f"the cluster in {directory} has {len(first['members'])} members, and that cannot "
            "change. For a new cluster choose another directory"
        )
    if members != first["members"] and sorted(members) == sorted(first["members"]):
        raise Refused(
            "these are the cluster's addresses in another order, and the devices would disagree "
            f"about their ids. Leave them out, or keep the order: {' '.join(first['members'])}"
        )
    wifi = _given(ssid=ssid, password=password, country=country, netmask=netmask)
    led = _given(pins=None if pins is None else list(pins), common_anode=common_anode)
    shared = {
        "members": members,
        "timing_ms": first["timing_ms"] if timing is None else _timing_ms(timing),
    }
    documents: list[Document] = []
    for member in range(1, max(len(members), 1) + 1):
        old = earlier.get(member, first)
        own = {"id": member, "wifi": old["wifi"] | wifi, "led": old["led"] | led}
        documents.append(old | shared | own)
        _check(documents[-1])

    # The devices come first: their files have all keys, so a second run can finish the work.
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    paths = [settings_path(directory, document["id"]) for document in documents]
    for path, document in zip(paths, documents, strict=True):
        _write(path, document)
    _write(directory / CLIENT_FILE, {name: documents[0][name] for name in _CLIENT_FIELDS})
    return paths


def earlier_documents(directory: Path) -> dict[int, Document]:
    """Return the settings that the directory has, by id. Raises Refused or ConfigurationError."""
    documents = {}
    identities = set()
    for member in range(1, settings.MAX_MEMBERS + 1):
        path = settings_path(directory, member)
        if path.exists():
            try:
                one = settings.load(str(path))
            except settings.SettingsError as error:
                raise ConfigurationError(
                    f"{error}. Correct it, or move it away: setup makes it again from the others"
                ) from None
            documents[member] = settings.read_document(str(path))
            identities.add((one.cluster, one.client_key, one.member_key))
    if (directory / CLIENT_FILE).exists():
        client = load_client_settings(directory)
        if not documents:
            raise Refused(
                f"{directory} has {CLIENT_FILE}, but no device's settings with the members' key. "
                "Copy one back, or choose another directory for a new cluster"
            )
        identities.add((client.cluster, client.client_key, one.member_key))
    if len(identities) > 1:
        raise Refused(f"{directory} has files of different clusters; setup overwrites no keys")
    return documents


def changes(before: dict[int, Document], after: dict[int, Document]) -> list[str]:
    """Return a line for each setting that differs on some device. It shows no password."""
    lines = []
    for member in sorted(before.keys() & after.keys()):
        old, new = _changeable(before[member]), _changeable(after[member])
        for name, value in new.items():
            if value != old[name]:
                texts = [json.dumps(one, ensure_ascii=False) for one in (old[name], value)]
                lines.append(name if name == "password" else f"{name}: {' -> '.join(texts)}")
    return list(dict.fromkeys(lines))


def _changeable(document: Document) -> Document:
    shared = {name: document[name] for name in ("members", "timing_ms")}
    return {**shared, **document["wifi"], **document["led"]}


def _new_document() -> Document:
    return {
        "format": settings.FORMAT,
        "cluster": os.urandom(settings.CLUSTER_ID_BYTES).hex(),
        "id": 0,
        "members": [],
        "member_key": os.urandom(settings.SECRET_BYTES).hex(),
        "client_key": os.urandom(settings.SECRET_BYTES).hex(),
        "timing_ms": _timing_ms(PROFILES["wifi"]),
        "wifi": {"netmask": NETMASK},
        "led": {"pins": list(PINS), "common_anode": False},
    }


def _given(**values: object) -> Document:
    return {name: value for name, value in values.items() if value is not None}


def _timing_ms(timing: Timing) -> list[int]:
    times_us = (timing.heartbeat_us, timing.election_min_us, timing.election_max_us)
    return [time_us // 1000 for time_us in times_us]


def _check(document: Document) -> None:
    """Raise UsageError if a device would refuse these settings, or could not reach the others."""
    try:
        parsed = settings.parse(document)
    except settings.SettingsError as error:
        raise UsageError(str(error)) from None
    except UnicodeError:
        raise UsageError("the SSID and the Wi-Fi password must be text in UTF-8") from None
    if parsed.wifi.country == "UK":
        raise UsageError("the country of the United Kingdom is GB")
    hosts = [ipaddress.IPv4Address(host) for host, _ in parsed.members]
    netmask = parsed.wifi.netmask
    try:
        network = ipaddress.IPv4Network(f"{hosts[0]}/{netmask}", strict=False)
    except ValueError:
        network = None
    # `ipaddress` also takes a mask with all bits inverted.
    if network is None or str(network.netmask) != netmask:
        raise UsageError(f"{netmask} is not a netmask")
    for host in hosts:
        if host not in network:
            raise UsageError(f"{host} is not in the network of the first member, {network}")
        if host in (network.network_address, network.broadcast_address):
            raise UsageError(f"{host} is the network or broadcast address of {network}")
        if host.is_multicast or host.is_reserved:
            raise UsageError(f"{host} is not an address that a device can have")
        # Members that are processes on this computer differ only in their ports.
        if hosts.count(host) > 1 and not host.is_loopback:
            raise UsageError(f"two members have the address {host}")


def _write(path: Path, document: Document) -> None:
    # MicroPython does not join the two \u escapes of a letter beyond U+FFFF, but it reads UTF-8.
    text = json.dumps(document, indent=2, ensure_ascii=False) + "\n"
    path.parent.mkdir(mode=0o700, exist_ok=True)
    replace_file(path, text.encode(), mode=0o600)
