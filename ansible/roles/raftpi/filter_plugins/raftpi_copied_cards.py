"""The filter that finds a board whose SD card is a copy of another board's."""

import shlex
from collections.abc import Callable, Iterable, Mapping
from itertools import permutations
from typing import Any

Table = Mapping[str, Any]

# Usually the data goes to /var/lib/raftpi.copied, as in docs/TROUBLESHOOTING.md.
ADVICE = """\
The SD card of {copy} is a copy of that of {original}: both have one key. Nothing was changed.
Leave {original} as it is. On {copy}, set the copied files aside:
    sudo systemctl stop 'raftpi*'
    sudo mv -T --backup=numbered /etc/raftpi /etc/raftpi.copied
    sudo mv -T --backup=numbered {data} {data}.copied
Then `make boards` gives {copy} its own keys, the data and its vote."""
SAME_BOARD = """\
The address of {copy} leads to {original}. Nothing was changed.
Correct `ansible_host` of {copy} in the inventory."""


def copied_card_lines(members: Iterable[Table], surveys: Mapping[str, Table]) -> list[str]:
    """Return the cause and the remedy for each copy, or []. `surveys` are by host."""
    reached = [one for one in members if one["host"] in surveys]
    lines = []
    for copy, original in permutations(reached, 2):
        survey = surveys[copy["host"]]
        node = survey["settings"].get("node", {})
        key = survey["node_key"]
        has_same_key = key != "" and key == surveys[original["host"]]["node_key"]
        if has_same_key and node.get("id") == original["id"]:
            data = shlex.quote(node.get("data", "/var/lib/raftpi").rstrip("/"))
            is_same_board = survey["boot_id"] == surveys[original["host"]]["boot_id"]
            advice = SAME_BOARD if is_same_board else ADVICE
            text = advice.format(copy=copy["name"], original=original["name"], data=data)
            lines += text.splitlines()
    return lines


class FilterModule:
    """The class that Ansible looks for."""

    def filters(self) -> dict[str, Callable[..., object]]:
        """Return the filters by name."""
        return {"raftpi_copied_card_lines": copied_card_lines}
