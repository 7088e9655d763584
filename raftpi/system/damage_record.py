"""The record of the damage that the scrub has found on a disk, until its owner acknowledges it."""

from pathlib import Path
from typing import NamedTuple

from raftpi.system.durable_file import replace_file

# In the data directory.
DAMAGE_RECORD = "disk-damage"


class DamageRecord(NamedTuple):
    """How many damaged places were found, and the description of the last one."""

    place_count: int = 0
    last: str = ""


def read_damage(data: Path) -> DamageRecord:
    """Return the record of a data directory. Raises OSError."""
    try:
        count, _, last = (data / DAMAGE_RECORD).read_text("utf-8").partition("\n")
        return DamageRecord(max(1, int(count[:18])), last.strip())
    except FileNotFoundError:
        return DamageRecord()
    except ValueError:
        return DamageRecord(1, f"{data / DAMAGE_RECORD} is damaged")


def write_damage(data: Path, record: DamageRecord) -> None:
    """Replace the record. Raises OSError."""
    text = f"{record.place_count}\n{record.last}\n"
    replace_file(data / DAMAGE_RECORD, text.encode(errors="replace"))
