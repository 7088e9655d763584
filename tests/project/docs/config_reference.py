"""Write docs/CONFIGURATION.md: an introduction, an example, and a table of every setting.

`python -m tests.project.docs.config_reference` writes the page. tests/unit/config/test_reference.py
checks that the page is up to date, and that raftpi accepts the example.
"""

from dataclasses import dataclass
from pathlib import Path

from raftpi.config.schema import KEYS, MEMBER_SECTION, shown

PAGE = Path(__file__).parents[3] / "docs" / "CONFIGURATION.md"

EXAMPLE = """\
[node]
id = 1                                  # the only line that differs between the boards

[cluster]
timing = "wired"                        # "wifi" if at least one board uses Wi-Fi

[storage]
card_endurance_tbw = 30                 # from the data sheet of the SD card

[security]
keys = "/etc/raftpi/keys"

[web]
listen = "0.0.0.0:8000"
tokens = "/etc/raftpi/web-tokens.toml"

[lamp]
red = 17
green = 27
blue = 22
common = "cathode"

[[member]]
id = 1
name = "pi1"
peer = "tcp://192.168.1.11:7101"
client = "tcp://192.168.1.11:7201"
status = "tcp://192.168.1.11:7301"
web = "http://192.168.1.11:8000"

[[member]]
id = 2
name = "pi2"
peer = "tcp://192.168.1.12:7101"
client = "tcp://192.168.1.12:7201"
status = "tcp://192.168.1.12:7301"
web = "http://192.168.1.12:8000"

[[member]]
id = 3
name = "pi3"
peer = "tcp://192.168.1.13:7101"
client = "tcp://192.168.1.13:7201"
status = "tcp://192.168.1.13:7301"
web = "http://192.168.1.13:8000"
"""

INTRODUCTION = f"""\
# Configuration

Each board has a configuration file, `/etc/raftpi/raftpi.toml`. The Ansible playbook writes it \
from the inventory; [without Ansible](OTHER_INSTALLATIONS.md#install-by-hand) you write it \
yourself. This page shows how to check and change the file, and then lists every setting.

## Example

This is the file of a cluster of three boards with encryption, a dashboard and a status LED:

```toml
{EXAMPLE}```

The `[[member]]` tables are required, and so is `keys` in `[security]` if other machines can \
reach the node. Without `id` in `[node]`, a board takes the member \
with its host name. Numbers are whole numbers; paths and other texts stand in quotes.

## Check a file

Check a file before you use it. The command changes nothing, and lists each mistake with its \
line:

```console
$ sudo raftpi node --config raftpi.toml --check
raftpi: raftpi.toml:8: cluster.timing must be one of "wired", "wifi", "slow", not "wlan"
```

A mistake in the file gives exit code 10. If the file is correct, the command also checks the \
node key, `trusted.toml`, the memory and the owner of the data directory. If no daemon runs, it \
reads the log and the snapshots too. It ends with the [exit code](TROUBLESHOOTING.md#exit-codes) \
that a real start would have. A port that is in use, or a file that needs `sudo`, causes only a \
warning.

## Apply a change

With Ansible, change the inventory and run `make boards`. If you edit the file yourself, \
reload or restart the service that reads the setting:

| what you changed | what to run |
|---|---|
| `[[member]]`: new boards, addresses of other boards, priorities | `sudo systemctl reload \
raftpi`, on every board |
| `[backup]` | `sudo systemctl reload raftpi` |
| `[lamp]` | `sudo systemctl restart raftpi-led` |
| `[web]` | `sudo systemctl restart raftpi-web` |
| `[strip]` | `sudo systemctl restart raftpi-strip` |
| this board's own addresses, or any other section | `sudo systemctl restart raftpi`, on one \
board at a time |

A reload interrupts nothing. The journal says if a change still needs a restart. If the file \
contains a mistake, the journal names it, and the node keeps its old settings.

Deleting a `[[member]]` table does not take away that board's vote. The board stays connected \
until you [remove it from the cluster](MEMBERS.md#remove-a-board).

## Environment variables

In a container, variables are often easier than a file. `RAFTPI_<SECTION>_<SETTING>` overrides \
one setting, and `RAFTPI_MEMBERS` replaces all `[[member]]` tables:

```sh
export RAFTPI_CLUSTER_TIMING=wifi
export RAFTPI_MEMBERS=pi1,pi2.local,nas=10.0.0.5
```

This gives the members `pi1`, `pi2` and `nas`, each with the ports 7101, 7201 and 7301. An entry \
is `NAME=HOST`, or only `HOST`; then the name is the part before the first dot. The ids count \
from 1 in the order of the list, so never reorder it, and remove only its last entry. With \
`RAFTPI_MEMBERS`, the file `/etc/raftpi/raftpi.toml` may be missing.

Quotes around a value are optional, and commas separate the items of a list. An empty variable is \
ignored; to set an empty value, write the two characters `""`. `raftpi cluster start` ignores all \
these variables.
"""

PATTERNS = next(key.allowed() for key in KEYS if key.name == "follower")

# What the page says once, and not in every row.
SHORT_FORMS = {
    PATTERNS: "a pattern",
    "a whole number from ": "",
    "one of ": "",
    ", in quotes": "",
    " in quotes": "",
}

# What the user must know about a whole section.
SECTION_NOTES = {
    "[node]": "These settings say which member this board is, and where it keeps its files.",
    "[cluster]": "These settings apply to the whole cluster. They must be the same on every board "
    "when the cluster is created, and are then stored. You can [change the "
    "timing](OPERATIONS.md#change-the-timing) later. Other changes are ignored, with "
    "a warning in the journal.",
    "[storage]": "These settings control the [log and the snapshots](STORAGE.md) on the disk.",
    "[store]": "Every board holds all keys and values in memory.",
    "[backup]": "These settings control the daily [backup](BACKUP.md).",
    "[chaos]": "[Fault injection](FAULT_INJECTION.md) is off unless you allow it.",
    "[security]": "These settings say who may connect. [SECURITY.md](SECURITY.md) explains node "
    "keys and client keys.",
    "[web]": "The gateway serves the dashboard and the [HTTP API](HTTP.md).",
    "[lamp]": "These are the pins and patterns of the [status LED](STATUS.md#status-led). A "
    f"pattern is {PATTERNS}.",
    "[strip]": "The [LED strip](OTHER_INSTALLATIONS.md#add-an-led-strip) uses the patterns of "
    "`[lamp]`.",
    "[log]": "These settings control the messages in the [journal](STATUS.md#journal).",
    "[[member]]": "Write one table for each board, and use the same tables on every board. To add "
    "or remove a board later, see [MEMBERS.md](MEMBERS.md).\n\nThe host in an address"
    " is an IP address or a host name. If a name gets a new address, the nodes follow"
    " it. With node keys, they do so as soon as that board connects to them.\n\n"
    "With node keys, a cluster also works while names do not resolve, because nodes and clients "
    "keep the last good addresses in the file [`known-addresses`](FORMAT.md#known-addresses). Each "
    "node tells clients where it reaches the others, so a client needs only one address: "
    "`raftpi status --endpoints 192.168.1.21:7201 --key FILE`."
    "\n\nWith an IP "
    "address, a board listens on that address only. With a name, it listens on all "
    "its addresses, unless its `/etc/hosts` lists an address for this name. 127.0.0.1, "
    "127.0.1.1 and ::1 do not count there, because Debian writes them for the name of"
    " the board itself.\n\n"
    "A board behind NAT needs different tables. Write its private address into its own "
    "file, and the address of the router into those of the others. The router must forward "
    "[its ports](SECURITY.md#ports-for-a-firewall). `make boards` overwrites these files, so you "
    "must repeat the change after each run.",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class KeyDescription:
    """One row of docs/CONFIGURATION.md. The setting is required if `default` is ""."""

    section: str
    name: str
    type: str
    default: str
    allowed: str
    doc: str


def describe_keys() -> list[KeyDescription]:
    """Return a row for every setting, for the documentation."""
    return [
        KeyDescription(
            section=f"[[{key.section}]]" if key.section == MEMBER_SECTION else f"[{key.section}]",
            name=key.name,
            type=key.kind.value,
            default="" if key.default is None else shown(key.default),
            allowed=key.allowed(),
            doc=key.doc,
        )
        for key in KEYS
    ]


def reference() -> str:
    """Return the whole page, in Markdown."""
    sections: dict[str, list[str]] = {}
    for key in describe_keys():
        sections.setdefault(key.section, []).append(_row(key))
    page = INTRODUCTION
    for section, rows in sections.items():
        page += f"\n## `{section}`\n\n"
        if section in SECTION_NOTES:
            page += f"{SECTION_NOTES[section]}\n\n"
        page += "| setting | meaning | allowed | default |\n|---|---|---|---|\n"
        page += "\n".join(rows) + "\n"
    return page


def _row(key: KeyDescription) -> str:
    default = f"`{key.default}`" if key.default else "required"
    if (key.section, key.name) == ("[node]", "id"):
        default = "by host name"
    allowed = key.allowed
    for long, short in SHORT_FORMS.items():
        allowed = allowed.replace(long, short)
    meaning = key.doc.removeprefix("LED pattern for: ")
    return f"| `{key.name}` | {meaning} | {allowed} | {default} |"


if __name__ == "__main__":
    PAGE.write_text(reference(), encoding="utf-8")
