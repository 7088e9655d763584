"""Read and check raftpi.toml.

`load_config` returns a checked `Config`, or raises one ConfigurationError that lists every problem
with its line. config/schema.py has the rules for single settings. This module adds the rules that
concern several settings. Environment variables override the file (config/environment.py).
"""

import os
import re
import tomllib
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from raftpi.config.environment import DEFAULT_PATH, has_members, id_of_host, misspelled, override
from raftpi.config.schema import MEMBER_SECTION, SECTIONS, keys_of, origin_of, shown
from raftpi.errors import ConfigurationError
from raftpi.formats.endpoint import Endpoint, parse_endpoint, parse_listen
from raftpi.formats.toml_file import TOML_ENCODING
from raftpi.formats.toml_tables import suggestion
from raftpi.health import status_led
from raftpi.raft.configuration import PROFILES, Timing

# A file for seven members has less than 4 KiB. A larger one than this is a mistake.
FILE_LIMIT_BYTES = 1024 * 1024

# With more members every write waits for more disks. Seven already tolerate three failures.
RECOMMENDED_MEMBER_COUNT = 7
# The event loop of an x86-64 processor needs up to 50 ms for a value of 16 MiB. A board with a
# tenth of its speed handles this size within the shortest election timeout of `wired`.
WIRED_VALUE_BYTES = 4 * 1024 * 1024

_PURPOSES = ("peer", "client", "status")
# dtparam=spi=on takes these GPIO pins, although a strip is connected only to 10.
_SPI_PINS = range(7, 12)


# --- the checked configuration ----------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberAddress:
    """One [[member]], with its endpoints as they are written in the file.

    The board with the highest `priority` should be the leader. `web` is the URL of its dashboard,
    or "".
    """

    id: int
    name: str
    peer: str
    client: str
    status: str
    priority: int = 0
    web: str = ""

    def endpoints(self) -> tuple[tuple[str, str], ...]:
        """Return (name of the setting, endpoint) for the three endpoints."""
        return (("peer", self.peer), ("client", self.client), ("status", self.status))


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeSection:
    """The section [node]: the id and the directories of this board."""

    id: int
    data: Path
    runtime: Path


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterSection:
    """The section [cluster]: stored when the cluster is created, except for `initial_state`.

    Only the timing can change later. `names_timing` is False if `timing` is just the default.
    """

    timing: Timing
    timing_name: str
    key_bytes: int
    value_bytes: int
    session_limit: int
    session_window: int
    lease_reads: bool
    initial_state: str = "new"
    names_timing: bool = False

    @property
    def own_timing(self) -> Timing | None:
        """The timing that this node prefers to the stored one, or None."""
        return self.timing if self.names_timing else None


@dataclass(frozen=True, slots=True, kw_only=True)
class StorageSection:
    """The section [storage]: sizes of the files in the data directory, and their check."""

    segment_bytes: int
    snapshot_entries: int
    snapshot_log_bytes: int
    reserve_bytes: int
    card_endurance_tbw: int
    scrub_pass_s: int


@dataclass(frozen=True, slots=True, kw_only=True)
class StoreSection:
    """The section [store]: how much memory the data may take, or 0 for a part of the board's."""

    limit_bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class BackupSection:
    """The section [backup]: where the daily copies of all keys are, and how many stay."""

    directory: Path | None
    keep: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ChaosSection:
    """The section [chaos]: whether faults may be injected."""

    enabled: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class SecuritySection:
    """The section [security]. Without `keys` nothing is encrypted."""

    insecure_network: bool
    keys: Path | None
    trusted: Path


@dataclass(frozen=True, slots=True, kw_only=True)
class WebSection:
    """The section [web]: the HTTP gateway. Without `tokens` every request may do everything."""

    listen: Endpoint
    tokens: Path | None
    certificate: Path | None
    certificate_key: Path | None
    origins: tuple[str, ...] = ()
    hosts: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class LedSection:
    """The section [lamp]: GPIO numbers of the status LED, and the name of each state's pattern."""

    red: int
    green: int
    blue: int
    common: str
    brightness_percent: int
    fade: bool
    buzzer: int
    leader: str
    member_silent: str
    follower: str
    learner: str
    election: str
    offline: str
    cut_off: str

    @property
    def style(self) -> status_led.Style:
        """The patterns that this section chooses."""
        names = {
            status_led.LEADER: self.leader,
            status_led.MEMBER_SILENT: self.member_silent,
            status_led.FOLLOWER: self.follower,
            status_led.LEARNER: self.learner,
            status_led.ELECTION: self.election,
            status_led.OFFLINE: self.offline,
            status_led.CUT_OFF: self.cut_off,
        }
        return {state: status_led.Pattern(name) for state, name in names.items()}


@dataclass(frozen=True, slots=True, kw_only=True)
class StripSection:
    """The section [strip]. `is_present`: the file has this section, so the board has a strip."""

    device: str
    brightness_percent: int
    is_present: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class LogSection:
    """The section [log]: the lowest severity that is written to the journal, and the form."""

    level: str
    format: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Config:
    """The content of a checked file.

    `node.id` is the id of exactly one of `members`, which are sorted by id. The daemon logs the
    `warnings` about valid but questionable settings when it starts.
    """

    node: NodeSection
    cluster: ClusterSection
    storage: StorageSection
    store: StoreSection
    backup: BackupSection
    chaos: ChaosSection
    security: SecuritySection
    web: WebSection
    lamp: LedSection
    strip: StripSection
    log: LogSection
    members: tuple[MemberAddress, ...]
    warnings: tuple[str, ...]

    def member(self, node_id: int) -> MemberAddress | None:
        """Return the member with this id, or None."""
        for member in self.members:
            if member.id == node_id:
                return member
        return None

    @property
    def me(self) -> MemberAddress:
        """The member that describes this board."""
        return next(member for member in self.members if member.id == self.node.id)


def load_config(path: Path | str, environment: Mapping[str, str] = os.environ) -> Config:
    """Read and check a file, with the settings of `environment`.

    Raises ConfigurationError with one line for each problem.
    """
    config = check_text(_read(Path(path), environment), str(path), environment)
    return replace(config, warnings=(*config.warnings, *misspelled(environment)))


def source_of(path: Path | str) -> str:
    """Return what to call the source of the configuration that `load_config` has returned."""
    return str(path) if Path(path).exists() else f"the environment (there is no {path})"


def check_text(text: str, source: str, environment: Mapping[str, str] | None = None) -> Config:
    """Check the text of a raftpi.toml. Raises ConfigurationError, which calls it `source`."""
    document, problems = _document(text, source, environment or {})
    members = _members(document.get(MEMBER_SECTION, []), problems)
    _default_own_id(document.setdefault("node", {}), members)
    values = {
        section: _section_values(section, document.get(section, {}), problems)
        for section in SECTIONS
        if section != MEMBER_SECTION
    }
    # If the flag itself is wrong, that is reported. Do not also report every address.
    is_open = values["security"].get("insecure_network") is not False
    has_keys = values["security"].get("keys") != ""
    has_valid_members = not problems.has_in(MEMBER_SECTION)
    check_members(members, problems, may_leave_machine=is_open or has_keys)
    if has_valid_members:
        _check_own_id(values["node"], members, problems)
    _check_largest_record(values, problems)
    values["strip"]["is_present"] = "strip" in document
    _check_pins(values["lamp"], values["strip"], problems)
    problems.raise_if_any()
    values["cluster"]["names_timing"] = "timing" in document.get("cluster", {})
    ordered = sorted((member for _, member in members), key=lambda member: member.id)
    return _build(values, tuple(ordered))


def wants_json_log(path: Path | str) -> bool:
    """Return whether `log.format` is "json", even if other settings have mistakes."""
    document: dict[str, Any] = {}
    with suppress(ConfigurationError):
        document = _parse(_read(Path(path), os.environ), str(path))
    with suppress(ConfigurationError):
        override(document, os.environ)
    return isinstance(log := document.get("log"), dict) and log.get("format") == "json"


def load_members(path: Path | str) -> tuple[MemberAddress, ...]:
    """Return the members in a file, sorted by id, and ignore its other sections.

    `raftpi keys make` uses this before there are keys, so every address is allowed.
    Raises ConfigurationError.
    """
    document, problems = _document(_read(Path(path), os.environ), str(path), os.environ)
    members = _members(document.get(MEMBER_SECTION, []), problems)
    check_members(members, problems, may_leave_machine=True)
    problems.raise_if_any()
    return tuple(sorted((member for _, member in members), key=lambda member: member.id))


# --- problems and their lines -----------------------------------------------------------------

_HEADER = re.compile(r"\s*\[(?P<array>\[)?(?P<path>[^\[\]]+)\]\]?\s*(#.*)?$")
_ASSIGNMENT = re.compile(r"""\s*(?P<path>(?:[A-Za-z0-9_.\-\s]|"[^"]*"|'[^']*')+?)\s*=""")
_PART = re.compile(r"""[A-Za-z0-9_-]+|"[^"]*"|'[^']*'""")
_LONG_STRING = re.compile("\"\"\"|'''")

_Place = tuple[str, int, str]


class Lines:
    """The line numbers, from 1, of all sections and settings in a TOML text.

    The parser of the standard library does not return them. This class only understands what a
    raftpi.toml needs: headers, and keys that are bare, quoted or dotted. Others have no line.
    """

    def __init__(self, text: str) -> None:
        """Find the lines of `text`, which must be valid TOML."""
        self._lines: dict[_Place, int] = {}
        self._counts: dict[str, int] = {}
        self._section = ""
        self._occurrence = 0
        inside: str | None = None
        for number, line in enumerate(text.splitlines(), start=1):
            if inside is None:
                self._note(line, number)
            for mark in _LONG_STRING.findall(line):
                if inside is None:
                    inside = mark
                elif inside == mark:
                    inside = None

    def of(self, section: str, key: str = "", occurrence: int = 0) -> int | None:
        """Return the line of a setting, else of its section's header, else None.

        `occurrence` is the number of the `[[section]]`, from 0.
        """
        found = self._lines.get((section, occurrence, key))
        return found if found is not None else self._lines.get((section, occurrence, ""))

    def _note(self, line: str, number: int) -> None:
        header = _HEADER.match(line)
        if header is not None:
            path = _parts(header["path"])
            self._section = path[0] if path else ""
            self._occurrence = 0
            if header["array"] is not None:
                self._occurrence = self._counts.get(self._section, 0)
                self._counts[self._section] = self._occurrence + 1
            self._keep(self._section, self._occurrence, ".".join(path[1:]), number)
            return
        assignment = _ASSIGNMENT.match(line)
        if assignment is None:
            return
        path = _parts(assignment["path"])
        if self._section:
            self._keep(self._section, self._occurrence, path[0], number)
        else:
            self._keep(path[0], 0, "", number)
            if len(path) > 1:
                self._keep(path[0], 0, path[1], number)

    def _keep(self, section: str, occurrence: int, key: str, number: int) -> None:
        self._lines.setdefault((section, occurrence, key), number)


def _parts(path: str) -> list[str]:
    return [part.strip("\"'") for part in _PART.findall(path)]


class Problems:
    """Collects the problems of a file, so that the user sees all of them at once."""

    def __init__(
        self, source: str, lines: Lines, variables: Mapping[str, str] | None = None
    ) -> None:
        """`source` is the name of the file in messages. `variables` is what `override` returns."""
        self._variables = variables or {}
        self._source = source
        self._lines = lines
        self._found: list[tuple[int, str]] = []
        self._sections: set[str] = set()

    @property
    def count(self) -> int:
        """The number of problems so far."""
        return len(self._found)

    def add(self, section: str, key: str, text: str, occurrence: int = 0) -> None:
        """Add a problem with a setting, or with a whole section if `key` is ""."""
        number = self._lines.of(section, key, occurrence) or 0
        place = f"{self._source}:{number}" if number else self._source
        variable = self._variables.get(f"{section}.{key}") or self._variables.get(section)
        self._found.append((number, f"{variable or place}: {text}"))
        self._sections.add(section)

    def has_in(self, section: str) -> bool:
        """Return whether this section has a problem."""
        return section in self._sections

    def raise_if_any(self) -> None:
        """Raise a ConfigurationError with one line for each problem, in the order of the file."""
        if not self._found:
            return
        lines = [text for _, text in sorted(self._found, key=lambda found: found[0])]
        raise ConfigurationError("\n".join(lines))


# --- sections and settings --------------------------------------------------------------------


def _document(
    text: str, source: str, environment: Mapping[str, str]
) -> tuple[dict[str, Any], Problems]:
    """Return the parsed file with the settings of `environment`, and its sections' problems."""
    document = _parse(text, source)
    problems = Problems(source, Lines(text), override(document, environment))
    _check_sections(document, problems)
    return document, problems


def _parse(text: str, source: str) -> dict[str, Any]:
    try:
        return tomllib.loads(text)
    except ValueError as error:  # TOMLDecodeError, or an integer with too many digits
        raise ConfigurationError(_syntax_problem(str(error), text, source)) from error
    except RecursionError as error:
        raise ConfigurationError(f"{source}: not a raftpi.toml (nested too deeply)") from error


def _read(path: Path, environment: Mapping[str, str]) -> str:
    try:
        with path.open("rb") as file:
            data = file.read(FILE_LIMIT_BYTES + 1)
    except FileNotFoundError as error:
        is_default = path == Path(DEFAULT_PATH)
        if is_default and has_members(environment):
            return ""
        text = f"{path}: no such file; use --config FILE{', or set RAFTPI_MEMBERS' * is_default}"
        raise ConfigurationError(text) from error
    except OSError as error:
        raise ConfigurationError(f"{path}: cannot read the file: {error.strerror}") from error
    if len(data) > FILE_LIMIT_BYTES:
        raise ConfigurationError(f"{path}: not a raftpi.toml (larger than 1 MiB)")
    try:
        return data.decode(TOML_ENCODING)
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise ConfigurationError(f"{path}:{line}: not UTF-8; save the file as UTF-8") from error


def _syntax_problem(message: str, text: str, source: str) -> str:
    at = re.search(r" \(at line (\d+), column (\d+)\)$", message)
    if at is not None:
        return f"{source}:{at[1]}: not valid TOML: {message[: at.start()]} (column {at[2]})"
    line = max(1, len(text.splitlines()))
    return f"{source}:{line}: not valid TOML: {message}"


def _check_sections(document: dict[str, Any], problems: Problems) -> None:
    for name, value in document.items():
        if name not in SECTIONS:
            if isinstance(value, dict | list):
                problems.add(
                    name, "", f"[{name}]: unknown section{suggestion(name, SECTIONS, '[{}]')}"
                )
            else:
                problems.add(name, "", f"{name} is not in a section{_section_hint(name)}")
        elif name == MEMBER_SECTION and isinstance(value, dict):
            problems.add(name, "", f"write [[{name}]] with two brackets, once for each member")
        elif name != MEMBER_SECTION and isinstance(value, list):
            problems.add(name, "", f"write [{name}] with one bracket; it may appear only once")
        elif not isinstance(value, dict | list):
            problems.add(name, "", f"{name} is a section: write [{name}] and its settings below")


def _section_values(
    section: str, table: object, problems: Problems, occurrence: int = 0
) -> dict[str, Any]:
    """Return the valid settings of a section, with defaults, and add its problems."""
    keys = keys_of(section)
    values: dict[str, Any] = {}
    if not isinstance(table, dict):
        return values  # reported by _check_sections
    for name in table:
        if name not in keys:
            hint = suggestion(name, tuple(keys), section + ".{}")
            problems.add(section, name, f"{section}.{name}: unknown setting{hint}", occurrence)
    for name, key in keys.items():
        if name not in table:
            if key.default is None:
                text = f"{key.path} is missing ({key.doc}); it must be {key.allowed()}"
                if key.path == "node.id":
                    text += f'; or name a member like this host, "{os.uname().nodename}"'
                problems.add(section, "", text, occurrence)
            else:
                values[name] = key.default
            continue
        problem = key.problem(table[name])
        if problem is None:
            values[name] = table[name]
        else:
            problems.add(section, name, f"{key.path} {problem}", occurrence)
    return values


def _members(tables: object, problems: Problems) -> list[tuple[int, MemberAddress]]:
    """Return the valid members, each with the number of its [[member]], from 0."""
    if not isinstance(tables, list):
        return []  # reported by _check_sections
    if not tables:
        problems.add(MEMBER_SECTION, "", "there is no [[member]]; at least one is required")
    members: list[tuple[int, MemberAddress]] = []
    for occurrence, table in enumerate(tables):
        if not isinstance(table, dict):
            text = f"a member must be a section, not {shown(table)}"
            problems.add(MEMBER_SECTION, "", text, occurrence)
            continue
        count_before = problems.count
        values = _section_values(MEMBER_SECTION, table, problems, occurrence)
        if problems.count == count_before:
            members.append((occurrence, MemberAddress(**values)))
    return members


def _default_own_id(node: object, members: list[tuple[int, MemberAddress]]) -> None:
    """Without an id in the section [node], take that of the member with this host's name."""
    if isinstance(node, dict) and "id" not in node:
        found = id_of_host(os.uname().nodename, ((one.id, one.name) for _, one in members))
        if found is not None:
            node["id"] = found


def _check_own_id(
    node: dict[str, Any], members: list[tuple[int, MemberAddress]], problems: Problems
) -> None:
    ids = sorted({member.id for _, member in members})
    if "id" in node and node["id"] not in ids:
        listed = ", ".join(str(member_id) for member_id in ids)
        problems.add(
            "node", "id", f"node.id {node['id']} is not the id of a [[member]]; these are {listed}"
        )


def _check_largest_record(values: dict[str, dict[str, Any]], problems: Problems) -> None:
    """Check that a segment of the log can hold at least two of the largest commands."""
    try:
        largest_bytes = values["cluster"]["key_bytes"]
        largest_bytes += values["cluster"]["value_bytes"]
        segment_bytes = values["storage"]["segment_bytes"]
    except KeyError:
        return  # this problem is already reported
    if segment_bytes < 2 * largest_bytes:
        problems.add(
            "storage",
            "segment_bytes",
            f"storage.segment_bytes {segment_bytes} must be at least twice the largest key and "
            f"value together (cluster.key_bytes + cluster.value_bytes = {largest_bytes})",
        )


def _check_pins(lamp: dict[str, Any], strip: dict[str, Any], problems: Problems) -> None:
    """Check that each GPIO pin is used only once."""
    owners: dict[int, str] = {}
    if strip["is_present"] and strip.get("device", "").startswith("/dev/spidev0."):
        owners = dict.fromkeys(_SPI_PINS, "a pin of SPI (GPIO 7 to 11), which [strip] needs")
    for name in ("red", "green", "blue", "buzzer"):
        pin = lamp.get(name, 0)
        if pin in owners:
            text = f"lamp.{name} {pin} is already used as {owners[pin]}"
            problems.add("lamp", name, text)
        elif pin:
            owners[pin] = f"lamp.{name}"


def _build(values: dict[str, dict[str, Any]], members: tuple[MemberAddress, ...]) -> Config:
    # The dataclasses have the same names as the settings, and all values are checked.
    node, cluster = values["node"], values["cluster"]
    name = cluster.pop("timing")
    value_warnings = _value_warnings(cluster["value_bytes"], name)
    if value_warnings:
        name = "wifi"
    keys = values["security"]["keys"]
    backups = values["backup"]["directory"]
    return Config(
        node=NodeSection(
            id=node["id"],
            data=Path(node["data"]),
            runtime=Path(node["runtime"]),
        ),
        cluster=ClusterSection(timing=PROFILES[name], timing_name=name, **cluster),
        storage=StorageSection(**values["storage"]),
        store=StoreSection(**values["store"]),
        backup=BackupSection(
            directory=Path(backups) if backups else None, keep=values["backup"]["keep"]
        ),
        chaos=ChaosSection(**values["chaos"]),
        security=SecuritySection(
            insecure_network=values["security"]["insecure_network"],
            keys=Path(keys) if keys else None,
            trusted=Path(values["security"]["trusted"]),
        ),
        web=WebSection(
            listen=parse_listen(values["web"].pop("listen")),
            origins=tuple(filter(None, map(origin_of, values["web"].pop("origins")))),
            hosts=tuple(values["web"].pop("hosts")),
            **{name: Path(text) if text else None for name, text in values["web"].items()},
        ),
        lamp=LedSection(**values["lamp"]),
        strip=StripSection(**values["strip"]),
        log=LogSection(**values["log"]),
        members=members,
        warnings=(
            *member_warnings(members, has_keys=bool(keys)),
            *value_warnings,
        ),
    )


def _value_warnings(value_bytes: int, timing: str) -> tuple[str, ...]:
    """Return a warning if the node gets longer timeouts than configured."""
    if timing != "wired" or value_bytes <= WIRED_VALUE_BYTES:
        return ()
    return (
        f'cluster.timing = "wired" is too short for cluster.value_bytes = {value_bytes}, because '
        "heartbeats may wait while a board handles such a value: this node uses "
        f'"wifi" instead; "wired" allows up to {WIRED_VALUE_BYTES}',
    )


def _section_hint(name: str) -> str:
    found = [f"[{section}]" for section in SECTIONS if name in keys_of(section)]
    if found:
        return f"; write it below {' or '.join(found)}"
    return "; known sections: " + ", ".join(SECTIONS)


# --- members ----------------------------------------------------------------------------------


def check_members(
    members: list[tuple[int, MemberAddress]], problems: Problems, *, may_leave_machine: bool
) -> None:
    """Check that ids, names and endpoints are unique, and that the addresses are allowed.

    Each member comes with the number of its [[member]], from 0.
    """
    owners: dict[tuple[str, object], str] = {}
    for occurrence, member in members:
        mine: list[tuple[str, object, str]] = [
            ("id", member.id, str(member.id)),
            # Users type names, so Pi1 and pi1 must not be different boards.
            ("name", member.name.lower(), f'"{member.name}"'),
        ]
        for purpose, text in member.endpoints():
            mine.append((purpose, _identity(parse_endpoint(text)), f'"{text}"'))
        for name, identity, text in mine:
            kind = "endpoint" if name in _PURPOSES else name
            here = f"member.{name} {text}"
            if (kind, identity) in owners:
                other = owners[kind, identity]
                problems.add(MEMBER_SECTION, name, f"{here} is already used as {other}", occurrence)
            else:
                owners[kind, identity] = f"{name} of member {member.id}"
        if not may_leave_machine:
            _check_addresses(member, occurrence, problems)


def member_warnings(members: tuple[MemberAddress, ...], *, has_keys: bool) -> tuple[str, ...]:
    """Return warnings about valid but questionable members and addresses."""
    warnings: list[str] = []
    count = len(members)
    if count % 2 == 0:
        warnings.append(
            f"{count} members tolerate no more failures than {count - 1}; use an odd number"
        )
    if count > RECOMMENDED_MEMBER_COUNT:
        warnings.append(
            f"{count} members: every write waits for {count // 2 + 1} SD cards; "
            f"use at most {RECOMMENDED_MEMBER_COUNT}"
        )
    outside = [
        text
        for member in members
        for _, text in member.endpoints()
        if not parse_endpoint(text).is_loopback
    ]
    if outside and not has_keys:
        warnings.append(
            "security.insecure_network = true: everybody who can reach "
            f"{outside[0]}{' or the other addresses' if len(outside) > 1 else ''} can read and "
            "change everything; nothing is encrypted"
        )
    local = [member for member in members if parse_endpoint(member.peer).is_loopback]
    if local and len(local) < count:
        warnings.append(
            f'the peer address of member {local[0].id} ("{local[0].peer}") can only be reached '
            "from its own board, but other members are on other machines"
        )
    return tuple(warnings)


def _check_addresses(member: MemberAddress, occurrence: int, problems: Problems) -> None:
    for purpose, text in member.endpoints():
        if not parse_endpoint(text).is_loopback:
            problems.add(
                MEMBER_SECTION,
                purpose,
                f'member.{purpose} "{text}" can be reached from other machines, but without keys '
                "nothing is encrypted: create keys with `raftpi keys make` and set "
                'keys = "/etc/raftpi/keys" in [security]; or, if you trust everybody on the '
                "network, set insecure_network = true there",
                occurrence,
            )


def _identity(endpoint: Endpoint) -> tuple[str, str, int, str]:
    host = "127.0.0.1" if endpoint.host == "localhost" else endpoint.host
    return (endpoint.scheme, host, endpoint.port, endpoint.path)
