"""Every setting of raftpi.toml: its type, range, default and one line of explanation.

config/file.py checks files with this table, and tests/project/docs/config_reference.py writes
docs/CONFIGURATION.md from it. A file that was valid before must stay valid: names, ranges and
defaults may only be extended.

Three modules read a few settings without this table, and must follow a change of them:
- client/find_cluster.py: `[[member]]`, `id` and `runtime` of `[node]`, `keys` of `[security]`
- led/kernel_gpio.py: the pins and the kind of LED in `[lamp]`
- local_cluster/files.py: `[chaos]`
The Ansible role reads the file too, in its files/ and in installer/rules/.
"""

import ipaddress
import re
from dataclasses import dataclass
from enum import Enum
from pathlib import PurePosixPath

from raftpi.formats.endpoint import endpoint_problem
from raftpi.health.status_led import CHOOSABLE_PATTERNS
from raftpi.raft.configuration import PROFILES

URL_PATTERN = re.compile(r"https?://(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+)(:[0-9]{1,5})?(/[!-~]*)?")
ORIGIN_PATTERN = re.compile(
    r"(?P<scheme>https?)://(?P<host>\[[0-9a-f:]+\]|[a-z0-9._-]+)(:(?P<port>[0-9]{1,5}))?/?"
)
NAME_PATTERN = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9._-]{0,61}[A-Za-z0-9])?")
HOST_PATTERN = re.compile(r"[A-Za-z0-9._-]{1,253}|\[[0-9A-Fa-f:]+\]")


class ValueType(Enum):
    """The types of settings."""

    WHOLE = "whole number"
    TRUTH = "true or false"
    CHOICE = "word"
    PATH = "absolute path"
    NAME = "name"
    ENDPOINT = "endpoint"
    LISTEN = "address and port"
    URL = "address of a page"
    ORIGINS = "list of origins"
    HOSTS = "list of host names"


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfigKey:
    """One setting. It is required if `default` is None.

    `minimum` and `maximum` are for WHOLE, `choices` for CHOICE, and `schemes` for ENDPOINT.
    """

    section: str
    name: str
    kind: ValueType
    doc: str
    default: int | bool | str | tuple[()] | None = None
    minimum: int = 0
    maximum: int = 0
    choices: tuple[str, ...] = ()
    schemes: tuple[str, ...] = ()

    @property
    def path(self) -> str:
        """The name of the setting in messages: `section.name`."""
        return f"{self.section}.{self.name}"

    def allowed(self) -> str:
        """Return the allowed values in words, to follow "must be"."""
        match self.kind:
            case ValueType.WHOLE:
                return f"a whole number from {self.minimum} to {self.maximum}"
            case ValueType.TRUTH:
                return "true or false"
            case ValueType.CHOICE:
                return "one of " + ", ".join(f'"{choice}"' for choice in self.choices)
            case ValueType.PATH:
                path = "an absolute path in quotes"
                return path + (', or "" for none' if self.default == "" else "")
            case ValueType.NAME:
                return "1 to 63 letters, digits, dots, dashes or underscores, in quotes"
            case ValueType.ENDPOINT:
                forms = {"tcp": '"tcp://HOST:PORT"', "ipc": '"ipc:///PATH"'}
                return " or ".join(forms[scheme] for scheme in self.schemes)
            case ValueType.LISTEN:
                return '"HOST:PORT"'
            case ValueType.URL:
                return 'a URL like "http://pi1.local:8000", or "" for none'
            case ValueType.ORIGINS:
                return 'a list like ["http://nas.local:8123"], without paths or wildcards'
            case ValueType.HOSTS:
                return 'a list like ["kv.example.org"], without ports or wildcards'

    def problem(self, value: object) -> str | None:
        """Return what is wrong with `value`, to follow the setting's name, or None."""
        if self._fits(value):
            return None
        if self.kind in (ValueType.ENDPOINT, ValueType.LISTEN) and isinstance(value, str):
            reason = endpoint_problem(value, self.schemes)
            return None if reason is None else f"must be {self.allowed()}: {reason}"
        if self.kind in (ValueType.ORIGINS, ValueType.HOSTS) and isinstance(value, list):
            wrong = next(one for one in value if not self._fits([one]))
            return f"must be {self.allowed()}, but it contains {shown(wrong)}"
        return f"must be {self.allowed()}, not {shown(value)}"

    def _fits(self, value: object) -> bool:
        match self.kind:
            case ValueType.WHOLE:
                # In Python a bool is an int, but `id = true` is a mistake.
                return (
                    isinstance(value, int)
                    and not isinstance(value, bool)
                    and self.minimum <= value <= self.maximum
                )
            case ValueType.TRUTH:
                return isinstance(value, bool)
            case ValueType.CHOICE:
                return value in self.choices
            case ValueType.PATH:
                if not isinstance(value, str) or "\0" in value:
                    return False
                return PurePosixPath(value).is_absolute() or value == self.default
            case ValueType.NAME:
                return isinstance(value, str) and NAME_PATTERN.fullmatch(value) is not None
            case ValueType.URL:
                if not isinstance(value, str):
                    return False
                return value == self.default or URL_PATTERN.fullmatch(value) is not None
            case ValueType.ORIGINS:
                return isinstance(value, list | tuple) and all(map(origin_of, value))
            case ValueType.HOSTS:
                return isinstance(value, list | tuple) and all(
                    isinstance(one, str) and HOST_PATTERN.fullmatch(one) for one in value
                )
            case ValueType.ENDPOINT | ValueType.LISTEN:
                return False


def origin_of(value: object) -> str | None:
    """Return the address of a website as browsers write it in the header Origin, or None.

    That is in lower case, without the default port and without a slash (RFC 6454, section 6.2).
    """
    found = ORIGIN_PATTERN.fullmatch(value.lower()) if isinstance(value, str) else None
    if found is None:
        return None
    scheme, host = found["scheme"], found["host"]
    default_port = 443 if scheme == "https" else 80
    port = int(found["port"] or default_port)
    if not 0 < port <= 65_535:
        return None
    if host.startswith("["):
        try:
            host = f"[{ipaddress.IPv6Address(host[1:-1])}]"
        except ValueError:
            return None
    return f"{scheme}://{host}" + ("" if port == default_port else f":{port}")


def shown(value: object) -> str:
    """Return a value as it is written in the file, shortened."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int) and value.bit_length() > 64:
        return f"a number of {value.bit_length()} bits"
    if isinstance(value, str):
        text = f'"{value}"'
    elif isinstance(value, dict):
        return "a section"
    elif isinstance(value, list):
        return "a list"
    elif value == ():
        return "[]"
    else:
        text = str(value)
    return text if len(text) <= 60 else text[:57] + "..."


MEMBER_SECTION = "member"


# The states whose LED pattern can be configured, with the default patterns.
LAMP_PATTERNS: dict[str, str] = {
    "leader": "steady",
    "member_silent": "winking twice",
    "follower": "steady",
    "learner": "slow pulse",
    "election": "blinking",
    "offline": "steady",
    "cut_off": "blinking",
}
_LAMP_MEANINGS: dict[str, str] = {
    "leader": "leader",
    "member_silent": "leader that has not heard a member for a minute",
    "follower": "follower",
    "learner": "follower that receives missing data or has no vote yet",
    "election": "election, or waiting for the other boards at the first start",
    "offline": "daemon stopped",
    "cut_off": "no connection to a quorum",
}
# GPIO 0 and 1 are reserved for the EEPROM of add-on boards.
_FIRST_PIN, _LAST_PIN = 2, 27


def _pin(name: str, default: int, doc: str, *, minimum: int = _FIRST_PIN) -> ConfigKey:
    return ConfigKey(
        section="lamp",
        name=name,
        kind=ValueType.WHOLE,
        minimum=minimum,
        maximum=_LAST_PIN,
        default=default,
        doc=doc,
    )


_LAMP_KEYS: tuple[ConfigKey, ...] = (
    _pin("red", 17, "GPIO number of the red pin (not the pin number of the header)"),
    _pin("green", 27, "GPIO number of the green pin"),
    _pin("blue", 22, "GPIO number of the blue pin"),
    ConfigKey(
        section="lamp",
        name="common",
        kind=ValueType.CHOICE,
        choices=("cathode", "anode"),
        default="cathode",
        doc="type of the LED: common cathode (connected to ground) or common anode (to 3.3 V)",
    ),
    ConfigKey(
        section="lamp",
        name="brightness_percent",
        kind=ValueType.WHOLE,
        minimum=1,
        maximum=100,
        default=100,
        doc="brightness; below 100 the LED is dimmed in software, which costs some CPU time",
    ),
    ConfigKey(
        section="lamp",
        name="fade",
        kind=ValueType.TRUTH,
        default=False,
        doc="fade slowly in the pattern `slow pulse`, instead of switching; costs some CPU time",
    ),
    _pin(
        "buzzer",
        0,
        "GPIO number of a buzzer that beeps when this board becomes leader; 0: none",
        minimum=0,
    ),
    *(
        ConfigKey(
            section="lamp",
            name=meaning,
            kind=ValueType.CHOICE,
            choices=CHOOSABLE_PATTERNS,
            default=pattern,
            doc=f"LED pattern for: {_LAMP_MEANINGS[meaning]}",
        )
        for meaning, pattern in LAMP_PATTERNS.items()
    ),
)

_WEB_KEYS: tuple[ConfigKey, ...] = (
    ConfigKey(
        section="web",
        name="listen",
        kind=ValueType.LISTEN,
        default="127.0.0.1:8000",
        doc="address of `raftpi web`; if other machines can reach it, `tokens` is required",
    ),
    *(
        ConfigKey(section="web", name=name, kind=ValueType.PATH, default="", doc=doc)
        for name, doc in {
            "tokens": "file with the tokens of `raftpi web-token`; a cluster with keys needs it",
            "certificate": "file with the TLS certificate chain (PEM); if set, HTTPS is used",
            "certificate_key": "file with the secret key of `certificate` (PEM)",
        }.items()
    ),
    ConfigKey(
        section="web",
        name="origins",
        kind=ValueType.ORIGINS,
        default=(),
        doc="websites whose pages may use the gateway with a token (CORS); needs `tokens`",
    ),
    ConfigKey(
        section="web",
        name="hosts",
        kind=ValueType.HOSTS,
        default=(),
        doc="further host names that the gateway answers to",
    ),
)

KEYS: tuple[ConfigKey, ...] = (
    ConfigKey(
        section="node",
        name="id",
        kind=ValueType.WHOLE,
        minimum=1,
        maximum=65_535,
        doc="number of this board: the `id` of its [[member]]",
    ),
    ConfigKey(
        section="node",
        name="data",
        kind=ValueType.PATH,
        default="/var/lib/raftpi",
        doc="data directory, with the log and the snapshots",
    ),
    ConfigKey(
        section="node",
        name="runtime",
        kind=ValueType.PATH,
        default="/run/raftpi",
        doc="directory of the Unix sockets for programs on this board",
    ),
    ConfigKey(
        section="cluster",
        name="timing",
        kind=ValueType.CHOICE,
        choices=tuple(PROFILES),
        default="wired",
        doc="heartbeat and election timeouts: `wired` if all boards use cables, `wifi` if at least "
        "one uses Wi-Fi, `slow` for very slow boards or networks. Without this setting, a node "
        "of an existing cluster uses the stored timing",
    ),
    ConfigKey(
        section="cluster",
        name="key_bytes",
        kind=ValueType.WHOLE,
        minimum=1,
        maximum=65_536,
        default=1024,
        doc="size limit of a key",
    ),
    ConfigKey(
        section="cluster",
        name="value_bytes",
        kind=ValueType.WHOLE,
        minimum=1,
        maximum=16_777_216,
        default=1_048_576,
        doc="size limit of a value; above 4 MiB, the timing `wired` becomes `wifi`",
    ),
    ConfigKey(
        section="cluster",
        name="session_limit",
        kind=ValueType.WHOLE,
        minimum=1,
        maximum=1_000_000,
        default=4096,
        doc="number of clients that are protected against executing a command twice",
    ),
    ConfigKey(
        section="cluster",
        name="session_window",
        kind=ValueType.WHOLE,
        minimum=1,
        maximum=65_536,
        default=1024,
        doc="number of results that are stored for each of these clients",
    ),
    ConfigKey(
        section="cluster",
        name="lease_reads",
        kind=ValueType.TRUTH,
        default=False,
        doc="answer reads without asking the other nodes while the leader has a lease. Faster, but "
        "only correct if no clock runs more than 5 % too fast or too slow. A failed leader is then "
        "always replaced after the election timeout, never earlier",
    ),
    ConfigKey(
        section="cluster",
        name="initial_state",
        kind=ValueType.CHOICE,
        choices=("new", "existing"),
        default="new",
        doc="`existing`: with an empty data directory, only join a cluster, never create one. "
        "Not stored; may differ between boards",
    ),
    ConfigKey(
        section="storage",
        name="segment_bytes",
        kind=ValueType.WHOLE,
        minimum=65_536,
        maximum=1_073_741_824,
        default=8_388_608,
        doc="size of a log file; at least twice `key_bytes` + `value_bytes`",
    ),
    ConfigKey(
        section="storage",
        name="snapshot_entries",
        kind=ValueType.WHOLE,
        minimum=100,
        maximum=100_000_000,
        default=20_000,
        doc="make a snapshot after this number of log entries; a large transaction counts as many. "
        "If the data is large: when the log is half as large as the data, or after 25 times this "
        "number",
    ),
    ConfigKey(
        section="storage",
        name="snapshot_log_bytes",
        kind=ValueType.WHOLE,
        minimum=65_536,
        maximum=1_073_741_824,
        default=33_554_432,
        doc="make a snapshot at the latest when the log has this size, or half the size of the "
        "data if that is more",
    ),
    ConfigKey(
        section="storage",
        name="reserve_bytes",
        kind=ValueType.WHOLE,
        minimum=65_536,
        maximum=1_073_741_824,
        default=1_048_576,
        doc="disk space reserved for a snapshot, so that the log can be shortened on a full disk; "
        "at least the size of the last snapshot is reserved",
    ),
    ConfigKey(
        section="storage",
        name="card_endurance_tbw",
        kind=ValueType.WHOLE,
        minimum=0,
        maximum=1_000_000,
        default=0,
        doc="terabytes that the manufacturer allows to be written to the SD card, for the estimate "
        "of `raftpi status --wear`; 0: unknown",
    ),
    ConfigKey(
        section="storage",
        name="scrub_pass_s",
        kind=ValueType.WHOLE,
        minimum=0,
        maximum=31_536_000,
        default=86_400,
        doc="time in seconds in which all files are read back from the disk and checked for "
        "corruption; 0: never",
    ),
    ConfigKey(
        section="store",
        name="limit_bytes",
        kind=ValueType.WHOLE,
        minimum=0,
        maximum=1_099_511_627_776,
        default=0,
        doc="how much memory the data may take on this board. The cluster refuses writes beyond "
        "the smallest limit of its boards. 0: a sixth of the board's memory",
    ),
    ConfigKey(
        section="backup",
        name="directory",
        kind=ValueType.PATH,
        default="",
        doc="where `raftpi-backup.timer` saves a copy of all keys each day, like "
        "`/var/lib/raftpi-backup`",
    ),
    ConfigKey(
        section="backup",
        name="keep",
        kind=ValueType.WHOLE,
        minimum=1,
        maximum=10_000,
        default=7,
        doc="how many of the newest backups are kept, and for how many days the last backup of "
        "each day is kept",
    ),
    ConfigKey(
        section="chaos",
        name="enabled",
        kind=ValueType.TRUTH,
        default=False,
        doc="allow fault injection (`raftpi chaos`) by programs on this board and by admin keys",
    ),
    ConfigKey(
        section="security",
        name="insecure_network",
        kind=ValueType.TRUTH,
        default=False,
        doc="allow addresses that other machines can reach, without node keys and encryption",
    ),
    ConfigKey(
        section="security",
        name="keys",
        kind=ValueType.PATH,
        default="",
        doc="directory with this board's node key (`node.key`). If set, all TCP connections are "
        "encrypted; required if other machines can reach this board",
    ),
    ConfigKey(
        section="security",
        name="trusted",
        kind=ValueType.PATH,
        default="/etc/raftpi/trusted.toml",
        doc="file with the public keys of all accepted nodes and clients; used if `keys` is set",
    ),
    *_WEB_KEYS,
    *_LAMP_KEYS,
    ConfigKey(
        section="strip",
        name="device",
        kind=ValueType.PATH,
        default="/dev/spidev0.0",
        doc="SPI device of the strip",
    ),
    ConfigKey(
        section="strip",
        name="brightness_percent",
        kind=ValueType.WHOLE,
        minimum=1,
        maximum=100,
        default=25,
        doc="brightness of the pixels",
    ),
    ConfigKey(
        section="log",
        name="level",
        kind=ValueType.CHOICE,
        choices=("debug", "info", "warning", "error"),
        default="info",
        doc="lowest severity of the messages in the journal",
    ),
    ConfigKey(
        section="log",
        name="format",
        kind=ValueType.CHOICE,
        choices=("text", "json"),
        default="text",
        doc="`json`: daemon and gateway write one object a line",
    ),
    ConfigKey(
        section=MEMBER_SECTION,
        name="id",
        kind=ValueType.WHOLE,
        minimum=1,
        maximum=65_535,
        doc="number of the board; never change it",
    ),
    ConfigKey(
        section=MEMBER_SECTION,
        name="name",
        kind=ValueType.NAME,
        doc="name of the board",
    ),
    ConfigKey(
        section=MEMBER_SECTION,
        name="peer",
        kind=ValueType.ENDPOINT,
        schemes=("tcp",),
        doc="address for the other nodes",
    ),
    ConfigKey(
        section=MEMBER_SECTION,
        name="client",
        kind=ValueType.ENDPOINT,
        schemes=("tcp", "ipc"),
        doc="address for clients",
    ),
    ConfigKey(
        section=MEMBER_SECTION,
        name="status",
        kind=ValueType.ENDPOINT,
        schemes=("tcp", "ipc"),
        doc="address for live status updates",
    ),
    ConfigKey(
        section=MEMBER_SECTION,
        name="priority",
        kind=ValueType.WHOLE,
        minimum=0,
        maximum=100,
        default=0,
        doc="the healthy board with the highest priority becomes leader again; set the same "
        "priorities on every board",
    ),
    ConfigKey(
        section=MEMBER_SECTION,
        name="web",
        kind=ValueType.URL,
        default="",
        doc="URL of its dashboard",
    ),
)

SECTIONS: tuple[str, ...] = tuple(dict.fromkeys(key.section for key in KEYS))


def keys_of(section: str) -> dict[str, ConfigKey]:
    """Return the settings of a section by name."""
    return {key.name: key for key in KEYS if key.section == section}
