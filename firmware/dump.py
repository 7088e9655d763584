"""Reads the keys in a copy of a device's log file, for when the cluster cannot serve them."""

import struct
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from firmware.device import log_file, protocol, settings
from firmware.device.messages import Codec
from firmware.device.protocol import Command, Item
from firmware.device.store import Store
from raftpi.errors import DamagedData, Refused
from raftpi.raft.configuration import PROFILES


@dataclass(frozen=True, slots=True, kw_only=True)
class Dump:
    """Whose log it is, the term and index of its last entry, and the items, ordered by key."""

    cluster: bytes
    member: int
    term: int
    index: int
    items: list[Item]


def read(path: Path) -> Dump:
    """Apply all entries, committed or not, to the snapshot. The file is only read.

    Raises Refused, DamagedData or OSError.
    """
    data = path.read_bytes()
    owner = _owner(path, data)
    store = Store()
    # `recover` replaces a damaged file, so it gets a copy.
    with TemporaryDirectory() as directory:
        copy = Path(directory, log_file.NAME)
        copy.write_bytes(data)
        file = log_file.LogFile(directory, owner, Codec(owner))
        try:
            contents = file.recover(memoryview(store.image))
        except log_file.ForeignLogError:
            raise Refused(f"{path} has another format: use the version that wrote it") from None
        if contents is None or copy.read_bytes() != data:
            raise _damaged(path)
    for entry in contents.entries:
        if command := protocol.decode_command(entry.command):
            store.apply(entry.index, command)
    last = contents.entries[-1] if contents.entries else contents.snapshot
    if last is None:
        raise _damaged(path)
    items: list[Item] = []
    while page := store.read(
        last.index, Command(operation=protocol.LIST, value=items[-1].key if items else b"")
    ).data:
        items.append(protocol.decode_item(page, 0))
    return Dump(
        cluster=owner.cluster, member=owner.id, term=last.term, index=last.index, items=items
    )


def _owner(path: Path, data: bytes) -> settings.Settings:
    """Return settings that match the file's header. Reading needs no addresses and no keys."""
    if not data.startswith(b"RPML"):
        raise Refused(f"{path} is not the {log_file.NAME} of a device, or its start is damaged")
    try:
        _, _, member, member_count, cluster = struct.unpack_from(log_file._HEADER, data)
    except struct.error:
        raise _damaged(path) from None
    if not settings.MIN_MEMBERS <= member_count <= settings.MAX_MEMBERS:
        raise _damaged(path)
    return settings.Settings(
        cluster=cluster,
        id=member,
        members=[("", 0)] * member_count,
        member_key=b"",
        client_key=b"",
        timing=PROFILES["wifi"],
        wifi=settings.Wifi(ssid="", password="", country="", netmask=""),
        led=settings.Led(pins=[], common_anode=False),
    )


def _damaged(path: Path) -> DamagedData:
    return DamagedData(f"{path} is damaged or cut short: copy it again, or use another device's")
