"""Checks of the network and the cluster: addresses, Wi-Fi power save, and the other members."""

import errno
import json
import os
import re
import socket
import threading
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from raftpi.client import Client, Offline
from raftpi.config.file import Config, MemberAddress
from raftpi.config.hosts_file import hosts_warnings
from raftpi.doctor.finding import CheckResult, HostSystem, advice, ok, problem, unknown
from raftpi.doctor.software import board_client_key
from raftpi.errors import RaftpiError
from raftpi.formats.endpoint import name_in, numeric_endpoint, parse_endpoint
from raftpi.formats.units import shown_duration
from raftpi.status import NodeStatus
from raftpi.transport.address_hints import AddressHints
from raftpi.transport.diagnosis import Cause, diagnose, known_addresses
from raftpi.transport.resolver import look_up_all

# --- connections to the other members -------------------------------------------------------

CONNECT_TIMEOUT_S = 1.5
# For all lookups together, and then for all connections.
DEADLINE_S = 2.0
ATTEMPT_COUNT = 5


@dataclass(frozen=True, slots=True, kw_only=True)
class ConnectResult:
    """The result of connecting to an endpoint.

    `address` is the IP address of its host name. `round_trips_us` are the durations of the
    successful connections. `error` is the reason if there are none, else "". `is_refused`: the host
    answers, but nothing listens on the port.
    """

    endpoint: str
    address: str = ""
    round_trips_us: tuple[int, ...] = ()
    error: str = ""
    is_refused: bool = False


def reach_all(
    endpoints: Sequence[str], hints: Mapping[str, AddressHints | None] | None = None
) -> dict[str, ConnectResult]:
    """Connect to all endpoints in parallel, `ATTEMPT_COUNT` times each, until the deadline.

    `hints` is the result of `proven_hints`.
    """
    look_up_all(set(map(name_in, endpoints)) - {""}, DEADLINE_S)
    probes = [_Probe(endpoint, (hints or {}).get(endpoint)) for endpoint in endpoints]
    _run_all([probe.run for probe in probes])
    return {probe.endpoint: probe.result() for probe in probes}


def _run_all(tasks: Sequence[Callable[[], object]]) -> None:
    # Daemon threads, so that a board that does not answer cannot keep the command running.
    threads = [threading.Thread(target=task, daemon=True) for task in tasks]
    until_s = time.monotonic() + DEADLINE_S
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(max(0.0, until_s - time.monotonic()))


@dataclass(slots=True)
class _Probe:
    endpoint: str
    hints: AddressHints | None
    address: str = ""
    error: str = ""
    times_us: list[int] = field(default_factory=list)
    is_refused: bool = False
    is_done: bool = False

    def run(self) -> None:
        parts, name = parse_endpoint(numeric_endpoint(self.endpoint)), name_in(self.endpoint)
        # Like the daemon, try all addresses of a name until one answers.
        for address in known_addresses(name, self.hints) if name else [parts.host]:
            self.address = address
            try:
                self._measure(parts.port)
                break
            except OSError as error:
                self.error = _reason(error)
                self.is_refused = error.errno == errno.ECONNREFUSED
        self.is_done = True

    def _measure(self, port: int) -> None:
        family, _, _, _, where = socket.getaddrinfo(self.address, port, type=socket.SOCK_STREAM)[0]
        for _ in range(ATTEMPT_COUNT):
            before_ns = time.perf_counter_ns()
            with socket.socket(family, socket.SOCK_STREAM) as link:
                link.settimeout(CONNECT_TIMEOUT_S)
                link.connect(where)
                self.times_us.append((time.perf_counter_ns() - before_ns) // 1000)

    def result(self) -> ConnectResult:
        error = self.error if self.is_done else "no answer in time"
        if not self.address:
            error = "no address is known"
        return ConnectResult(
            endpoint=self.endpoint,
            address=self.address,
            round_trips_us=tuple(self.times_us),
            error="" if self.times_us else error,
            is_refused=self.is_refused and self.is_done and not self.times_us,
        )


def _reason(error: OSError) -> str:
    if isinstance(error, TimeoutError):
        return "no answer in time"
    if error.errno == errno.ECONNREFUSED:
        return "connection refused"
    return error.strerror or str(error)


def interfaces_to(addresses: Iterable[str], board: HostSystem) -> frozenset[str]:
    """Return the network interfaces to these addresses, according to ip-route(8)."""
    found: set[str] = set()
    for address in sorted(set(addresses)):
        answer = board.run(["ip", "-j", "route", "get", address])
        try:
            routes = json.loads(answer or "[]")
            found.update(str(route["dev"]) for route in routes)
        except (ValueError, KeyError, TypeError):
            continue  # an iproute2 with another output format
    return frozenset(found)


def endpoints_to_reach(config: Config) -> list[str]:
    """Return the TCP endpoints of the other members to which this board connects."""
    return [
        endpoint
        for member in config.members
        if member.id != config.node.id
        for endpoint in (member.peer, member.client)
        if parse_endpoint(endpoint).scheme == "tcp"
    ]


def find_causes(
    config: Config, reached: dict[str, ConnectResult], hints: AddressHints | None
) -> dict[str, Cause]:
    """Return what `diagnose` finds for these endpoints, and for this board's peer endpoint."""
    silent = [one.endpoint for one in reached.values() if one.error and not one.is_refused]
    return diagnose(silent, reached.keys() - silent, hints=hints, own=config.me.peer)


def judge_peers(
    config: Config, reached: dict[str, ConnectResult], causes: Mapping[str, Cause]
) -> list[CheckResult]:
    """Return one result for each other member, and one if this board has lost its name."""
    own = [advice("own name", *causes[config.me.peer])] if config.me.peer in causes else []
    others = [member for member in config.members if member.id != config.node.id]
    return own + [_judge_member(member, reached, causes) for member in others]


def _judge_member(
    member: MemberAddress, reached: dict[str, ConnectResult], causes: Mapping[str, Cause]
) -> CheckResult:
    name = f"reach {member.name}"
    found = [
        (purpose, reached[endpoint])
        for purpose, endpoint in (("peer", member.peer), ("client", member.client))
        if endpoint in reached
    ]
    failed = [(purpose, reach) for purpose, reach in found if reach.error]
    cause = causes.get(member.peer) or causes.get(member.client)
    if cause and not failed:
        return advice(name, f"answers at {found[0][1].address}, but {cause.text}", cause.remedy)
    if not failed:
        times = [t for _, reach in found for t in reach.round_trips_us]
        return ok(
            name, f"answers; round trip up to {shown_duration(max(times))}" if times else "local"
        )
    text = "; ".join(
        f"{purpose} address {reach.endpoint}: {reach.error}" for purpose, reach in failed
    )
    if all(reach.is_refused for _, reach in failed):
        remedy = f"the board runs, but not raftpi: run `systemctl status raftpi` on {member.name}"
        text += f"; {cause.text}" if cause else ""
    elif cause:
        text, remedy = cause
    else:
        remedy = f"check power, cable, address and firewall of {member.name}"
    return problem(name, text, remedy)


def check_host_names(config: Config, board: HostSystem) -> list[CheckResult]:
    """Return whether /etc/hosts gives a name in raftpi.toml an address that others cannot reach.

    Without names in raftpi.toml, there is no result.
    """
    if not any(
        name_in(endpoint) for member in config.members for _, endpoint in member.endpoints()
    ):
        return []
    name = "host names"
    warnings = hosts_warnings(config, board.read("etc/hosts") or "")
    if warnings:
        remedy = "correct /etc/hosts, then run `sudo systemctl restart raftpi`"
        return [problem(name, "; ".join(warnings), remedy)]
    return [ok(name, "/etc/hosts contains no wrong address for them")]


# --- Wi-Fi ----------------------------------------------------------------------------------

# With power save an idle connection answers after up to 2 s (raspberrypi/linux#7533).
WIFI_NAME = "Wi-Fi power save"
WIFI_REMEDY = (
    "turn it off until the next restart: `sudo iw dev {} set power_save off`; permanently: `sudo "
    "nmcli connection modify NAME 802-11-wireless.powersave 2`"
)
# Values of 802-11-wireless.powersave, see nm-settings(5).
NM_DISABLE, NM_ENABLE = "2", "3"


def wifi_interfaces(board: HostSystem) -> list[str]:
    """Return the names of the Wi-Fi interfaces."""
    return [
        name
        for name in board.names("sys/class/net")
        if board.exists(f"sys/class/net/{name}/wireless")
        or board.exists(f"sys/class/net/{name}/phy80211")
    ]


def check_wifi(board: HostSystem, used: frozenset[str]) -> list[CheckResult]:
    """Return one result for each Wi-Fi interface; `used` are the interfaces to other members."""
    interfaces = wifi_interfaces(board)
    if not interfaces:
        return [ok(WIFI_NAME, "no Wi-Fi interface")]
    return [
        judge_wifi(
            interface,
            is_up=board.read(f"sys/class/net/{interface}/operstate") == "up",
            is_used=interface in used,
            power_save=_power_save(board, interface),
        )
        for interface in interfaces
    ]


def judge_wifi(
    interface: str, *, is_up: bool, is_used: bool, power_save: bool | None
) -> CheckResult:
    """Evaluate one interface; `power_save` is None if it is unknown."""
    if not is_up and not is_used:
        return ok(WIFI_NAME, f"{interface} is down")
    if power_save is None:
        return unknown(WIFI_NAME, f"cannot be read for {interface}", "sudo apt install iw")
    if not power_save:
        return ok(WIFI_NAME, f"off for {interface}")
    remedy = WIFI_REMEDY.format(interface)
    if is_used:
        text = f"on for {interface}, which connects to other members: answers may take 2 s"
        return problem(WIFI_NAME, text, remedy)
    return advice(WIFI_NAME, f"on for {interface}, which connects to no member", remedy)


def _power_save(board: HostSystem, interface: str) -> bool | None:
    answer = board.run(["iw", "dev", interface, "get", "power_save"])
    found = re.search(r"Power save:\s*(on|off)", answer or "")
    if found:
        return found[1] == "on"
    connection = board.run(["nmcli", "-g", "GENERAL.CONNECTION", "device", "show", interface])
    if not connection:
        return None
    answer = board.run(
        ["nmcli", "-g", "802-11-wireless.powersave", "connection", "show", connection]
    )
    value = re.search(r"\d", answer or "")
    # With other values the driver decides.
    return {NM_DISABLE: False, NM_ENABLE: True}.get(value[0]) if value else None


# --- the cluster ----------------------------------------------------------------------------

# The first answer may take `SILENCE_S`, and longer only on a slow network.
SILENCE_S, TIMEOUT_S = 2.0, 15.0
SOCKET_NAME = "client.sock"


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterSurvey:
    """The statuses of the members, and those that did not answer.

    `error` is the reason if no member could be asked, else "". Without a key only this board's own
    node answers; then `may_ask_all` is false. `hints` are the stored and reported addresses.
    """

    statuses: tuple[NodeStatus, ...] = ()
    offline: tuple[Offline, ...] = ()
    error: str = ""
    may_ask_all: bool = True
    hints: AddressHints | None = None


def ask_members(config: Config, config_path: Path, board: HostSystem) -> ClusterSurvey:
    """Ask the members for their statuses, with the client key of this board."""
    key = board_client_key(config, config_path, board)
    may_ask_all = config.security.keys is None or key is not None
    socket = config.node.runtime / SOCKET_NAME
    has_socket = board.may(socket, os.R_OK | os.W_OK) and socket.is_socket()
    endpoints = [
        f"ipc://{socket}" if member.id == config.node.id and has_socket else member.client
        for member in config.members
        if may_ask_all or (member.id == config.node.id and has_socket)
    ]
    if not endpoints:
        return ClusterSurvey(error="no client key can be read", may_ask_all=False)
    try:
        with Client(endpoints, timeout_s=TIMEOUT_S, key=key) as client:
            found = client.survey(silence_s=SILENCE_S)
    except RaftpiError as error:
        return ClusterSurvey(error=str(error), may_ask_all=may_ask_all)
    return ClusterSurvey(
        statuses=tuple(item for item in found if isinstance(item, NodeStatus)),
        offline=tuple(item for item in found if isinstance(item, Offline)),
        may_ask_all=may_ask_all,
        hints=key.file.hints if key else None,
    )


def proven_hints(config: Config, survey: ClusterSurvey) -> dict[str, AddressHints | None]:
    """Return the stored addresses for the endpoints of members that have proved their keys.

    Any device may have the last address of another member, so its ports would show nothing.
    """
    answered = {status.id for status in survey.statuses}
    members = [member for member in config.members if member.id in answered]
    return {endpoint: survey.hints for one in members for endpoint in (one.peer, one.client)}


def worst_delay_us(survey: ClusterSurvey) -> int:
    """Return the longest message round trip that a leader has measured, or 0."""
    return max((peer.delay_us for s in survey.statuses for peer in s.peers), default=0)
