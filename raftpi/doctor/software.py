"""Checks of the software on the board: Python packages, raftpi.toml and keys."""

import os
import stat
import sys
from collections.abc import Mapping
from importlib import metadata
from pathlib import Path

import zmq

from raftpi import __version__
from raftpi.config.file import Config, load_config, source_of
from raftpi.doctor.finding import (
    UNLESS_COPIED,
    CheckResult,
    HostSystem,
    advice,
    ok,
    problem,
    unknown,
)
from raftpi.errors import ConfigurationError, KeyProblem
from raftpi.formats.endpoint import normal_endpoint, parse_endpoint
from raftpi.system.paths import expand_home, quoted
from raftpi.transport.keys import (
    ClientKey,
    Trust,
    fingerprint,
    load_client_key,
    read_key,
    read_trust,
)
from raftpi.transport.rights_file import listed_twice, read_rights, rights_path

# --- packages -------------------------------------------------------------------------------

PYTHON_NAME = "Python"
OLDEST_PYTHON = (3, 11)
OLDEST_LIBZMQ = (4, 3)
# Python module: (distribution, Debian package). raftpi runs without the optional ones.
REQUIRED = {"zmq": ("pyzmq", "python3-zmq"), "msgpack": ("msgpack", "python3-msgpack")}
OPTIONAL = {
    "systemd": ("systemd-python", "python3-systemd"),
    "gpiozero": ("gpiozero", "python3-gpiozero"),
    "lgpio": ("lgpio", "python3-lgpio"),
}
UNIT_FOLDERS = ("etc/systemd/system", "usr/lib/systemd/system", "usr/local/lib/systemd/system")
# An empty package on PyPI, which pip installs if there is no wheel for this Python version.
EMPTY_LGPIO = "0.0.0.2"


def check_packages(board: HostSystem) -> CheckResult:
    """Check Python and the installed packages."""
    everything = {**REQUIRED, **OPTIONAL}
    versions = {name: _version(board, name, everything[name][0]) for name in everything}
    return judge_packages(
        python=sys.version_info[:3],
        libzmq=zmq.zmq_version_info(),
        has_curve=bool(zmq.has("curve")),
        versions=versions,
        has_unit=any(board.exists(f"{folder}/raftpi.service") for folder in UNIT_FOLDERS),
    )


def judge_packages(
    *,
    python: tuple[int, int, int],
    libzmq: tuple[int, int, int],
    has_curve: bool,
    versions: Mapping[str, str | None],
    has_unit: bool,
) -> CheckResult:
    """Evaluate the versions; of a module None means missing, and "" an unknown version.

    With `has_unit` raftpi.service is installed on this machine.
    """
    shown = ", ".join(f"{name} {v}".strip() for name, v in versions.items() if v is not None)
    text = f"raftpi {__version__}, Python {_dotted(python)}, libzmq {_dotted(libzmq)}, {shown}"
    if python[:2] < OLDEST_PYTHON:
        remedy = "use Raspberry Pi OS bookworm or newer"
        return problem(PYTHON_NAME, f"{text}; raftpi needs Python {_dotted(OLDEST_PYTHON)}", remedy)
    missing = [name for name in REQUIRED if versions.get(name) is None]
    if missing:
        remedy = "sudo apt install " + " ".join(REQUIRED[name][1] for name in missing)
        return problem(PYTHON_NAME, f"{text}; missing: {', '.join(missing)}", remedy)
    if not has_curve or libzmq[:2] < OLDEST_LIBZMQ:
        remedy = "sudo apt install python3-zmq"
        return problem(PYTHON_NAME, f"{text}; this libzmq does not support encryption", remedy)
    if versions.get("lgpio") == EMPTY_LGPIO:
        remedy = "pip uninstall lgpio; sudo apt install python3-lgpio"
        return advice(PYTHON_NAME, f"{text}; this lgpio is an empty package from PyPI", remedy)
    if has_unit and versions.get("systemd") is None:
        text += "; without the module systemd the lines of the journal have no fields"
        return advice(PYTHON_NAME, text, "sudo apt install python3-systemd")
    return ok(PYTHON_NAME, text)


def _version(board: HostSystem, module: str, distribution: str) -> str | None:
    if not board.has_module(module):
        return None
    try:
        return metadata.version(distribution)
    except metadata.PackageNotFoundError:
        return ""


def _dotted(version: tuple[int, ...]) -> str:
    return ".".join(map(str, version))


# --- raftpi.toml ----------------------------------------------------------------------------

CONFIGURATION_NAME = "configuration"


def check_configuration(path: Path) -> tuple[CheckResult, Config | None]:
    """Check the configuration file. Return the result, and the configuration if it is valid."""
    try:
        config = load_config(path)
    except ConfigurationError as error:
        remedy = f"fix it, then run: raftpi node --config {quoted(path)} --check"
        return problem(CONFIGURATION_NAME, str(error), remedy), None
    source = source_of(path)
    text = f"{source} is valid: this is {config.me.name}, one of {len(config.members)} members"
    if config.warnings:
        remedy = f"change {source}; docs/CONFIGURATION.md explains the settings"
        return advice(CONFIGURATION_NAME, f"{text}; {'; '.join(config.warnings)}", remedy), config
    return ok(CONFIGURATION_NAME, text), config


# --- keys -----------------------------------------------------------------------------------

KEYS_NAME, TRUST_NAME, CLIENT_NAME = "keys, own", "keys, trusted", "keys, client"
RIGHTS_NAME = "keys, rights"
NODE_KEY_NAME, CLIENT_KEY_NAME = "node.key", "client.key"


def check_keys(config: Config, config_path: Path, board: HostSystem) -> list[CheckResult]:
    """Check the node key, trusted.toml, rights.toml and the client key of this board."""
    directory = config.security.keys
    if directory is None:
        return [_without_keys(config)]
    try:
        trust = read_trust(config.security.trusted)
    except KeyProblem as error:
        return [problem(TRUST_NAME, str(error), "copy trusted.toml from another board")]
    results = [_check_own(config, directory, trust, board), judge_trust(config, trust)]
    results.append(_check_client(config_path.parent / CLIENT_KEY_NAME, config, trust, board))
    if os.path.lexists(path := rights_path(config.security.trusted)):
        results.append(_check_rights(path, trust))
    return results


def _check_rights(path: Path, trust: Trust) -> CheckResult:
    remedy = "fix it on every board, then run: sudo systemctl reload raftpi"
    try:
        rights = read_rights(path)
    except KeyProblem as error:
        return problem(RIGHTS_NAME, f"{error}. The node would not start", remedy)
    if twice := listed_twice(trust, rights):
        return problem(RIGHTS_NAME, "; ".join(twice), remedy)
    return ok(RIGHTS_NAME, f"{path}: {len(rights)} client keys with rights")


def board_client_key(config: Config, config_path: Path, board: HostSystem) -> ClientKey | None:
    """Return the client key of this board, else that of RAFTPI_KEY, or None if none is usable."""
    path = config_path.parent / CLIENT_KEY_NAME
    if not board.may(path, os.R_OK):
        path = Path(expand_home(os.environ.get("RAFTPI_KEY") or path))
    if config.security.keys is None or not board.may(path, os.R_OK):
        return None
    try:
        return load_client_key(path)
    except KeyProblem:
        return None  # check_keys reports it


def judge_trust(config: Config, trust: Trust) -> CheckResult:
    """Evaluate whether trusted.toml has the keys and addresses of exactly the members."""
    remedy = (
        f"update {config.security.trusted} with `make boards` or `raftpi keys make`, then "
        "run: sudo systemctl reload raftpi"
    )
    missing = [member.name for member in config.members if not trust.node_keys(member.id)]
    if missing:
        text = f"{config.security.trusted} has no key of {', '.join(missing)}: no connection"
        return problem(TRUST_NAME, text, remedy)
    others = sorted({n.name for n in trust.nodes if config.member(n.id) is None})
    if others:
        text = f"keys of nodes that are not in raftpi.toml are accepted: {', '.join(others)}"
        return advice(TRUST_NAME, text, remedy)
    for member in config.members:
        for endpoint in (member.client, member.status):
            is_tcp = parse_endpoint(endpoint).scheme == "tcp"
            known = trust.server_key_at(endpoint)
            if is_tcp and known not in trust.node_keys(member.id):
                text = f"no key for {normal_endpoint(endpoint)} of {member.name}"
                return problem(TRUST_NAME, f"{text}: clients cannot connect", remedy)
    text = f"{len(trust.nodes)} node keys, {len(trust.clients)} client keys"
    return ok(TRUST_NAME, text)


def key_remedy(path: Path, options: str) -> str:
    """Return how to get a new key for a file that is missing or unusable."""
    new = f"`sudo raftpi keys new {quoted(path)} {options}`"
    trust = "then add its public key to trusted.toml on every board"
    if os.path.lexists(path):  # `keys new` replaces no file
        move = f"`sudo mv {quoted(path)} {quoted(path)}.bad`"
        return f"correct that, or for a new key run {move} and {new}, {trust}"
    return f"run {new}, {trust}"


def _check_own(config: Config, directory: Path, trust: Trust, board: HostSystem) -> CheckResult:
    if board.may(directory, os.F_OK) and not board.may(directory, os.R_OK | os.X_OK):
        text = f"no permission to open {directory}"
        return unknown(KEYS_NAME, text, "run this with sudo")
    path = directory / NODE_KEY_NAME
    new = key_remedy(path, "--owner raftpi:raftpi")
    try:
        pair = read_key(path)
        found = directory.stat()
        owner = path.stat().st_uid
    except KeyProblem as error:
        return problem(KEYS_NAME, str(error), new)
    except OSError as error:
        return problem(KEYS_NAME, f"{directory}: {error.strerror}", new)
    if found.st_mode & (stat.S_IRWXG | stat.S_IRWXO):
        text = f"other users can open {directory} (mode {stat.S_IMODE(found.st_mode):04o})"
        return advice(KEYS_NAME, text, f"sudo chmod 700 {quoted(directory)}")
    daemon = _owner(config.node.data)
    if daemon not in (None, owner) and not _is_readable_by_group_of(config.node.data, path):
        text = f"{path} has another owner than {config.node.data}: the daemon cannot read it"
        chown = f"sudo chown --reference={quoted(config.node.data)}"
        return problem(KEYS_NAME, text, f"{chown} {quoted(directory)} {quoted(path)}")
    return judge_own(config, path, pair.public, trust)


def judge_own(config: Config, path: Path, public: str, trust: Trust) -> CheckResult:
    """Evaluate whether trusted.toml contains this board's own key."""
    if public in trust.node_keys(config.node.id):
        return ok(KEYS_NAME, f"{path}: {fingerprint(public)}…, accepted as node {config.node.id}")
    user = trust.user_of(public)
    text = f"{path}: {fingerprint(public)}… is " + (
        f"the key of {user.replace(':', ' ')}" if user else f"not in {config.security.trusted}"
    )
    remedy = (
        f'{UNLESS_COPIED} use the right key, or set public = "{public}" for node '
        f"{config.node.id} in {config.security.trusted} on every board"
    )
    return problem(KEYS_NAME, text, remedy)


def _check_client(path: Path, config: Config, trust: Trust, board: HostSystem) -> CheckResult:
    new = key_remedy(path, "--owner root:raftpi --mode 0640")
    if not board.may(path, os.F_OK):
        return advice(
            CLIENT_NAME, f"there is no {path}, so users of this board need their own keys", new
        )
    if not board.may(path, os.R_OK):
        remedy = "run this with sudo, or join the group: sudo usermod -aG raftpi $USER"
        return unknown(CLIENT_NAME, f"no permission to read {path}", remedy)
    try:
        key = load_client_key(path)
    except KeyProblem as error:
        return problem(CLIENT_NAME, str(error), new)
    user = trust.user_of(key.pair.public)
    if not user:
        text = f"{path}: {fingerprint(key.pair.public)}… is not in trusted.toml"
        return problem(CLIENT_NAME, text, "add this public key to trusted.toml on every board")
    if not _is_readable_by_group_of(config.node.data, path):
        text = f"the group raftpi cannot read {path}"
        chgrp = f"sudo chgrp --reference={quoted(config.node.data)} {quoted(path)}"
        return advice(CLIENT_NAME, text, f"{chgrp}; sudo chmod 640 {quoted(path)}")
    return ok(CLIENT_NAME, f"{path}: {fingerprint(key.pair.public)}…, {user.replace(':', ' ')}")


def _without_keys(config: Config) -> CheckResult:
    endpoints = [endpoint for member in config.members for _, endpoint in member.endpoints()]
    if all(parse_endpoint(endpoint).is_loopback for endpoint in endpoints):
        return ok(KEYS_NAME, "none; not needed, because all nodes are on this machine")
    text = "none: everybody on the network can read and change everything"
    if os.path.lexists(path := rights_path(config.security.trusted)):
        text += f", and {path} has no effect"
    remedy = 'create keys with `raftpi keys make`, and set keys = "/etc/raftpi/keys" in [security]'
    return problem(KEYS_NAME, text, remedy)


def _is_readable_by_group_of(data: Path, path: Path) -> bool:
    """Return whether the group of the data directory can read a file; True if that is unknown."""
    try:
        found, daemon = path.stat(), data.stat()
    except OSError:
        return True
    return found.st_gid == daemon.st_gid and bool(found.st_mode & stat.S_IRGRP)


def _owner(path: Path) -> int | None:
    try:
        return path.stat().st_uid
    except OSError:
        return None


# --- journal --------------------------------------------------------------------------------

JOURNAL_NAME = "journal"


def check_journal(board: HostSystem) -> CheckResult:
    """Report whether the journal is still there after a restart. Both is fine.

    journald removes its directory in /run when it begins to write to the disk.
    """
    machine = board.read("etc/machine-id")
    if machine and machine in board.names("run/log/journal"):
        text = (
            "in memory: this spares the SD card, but a restart deletes it. To keep it, see "
            '"Journal" in docs/STATUS.md'
        )
        return ok(JOURNAL_NAME, text)
    if machine and machine in board.names("var/log/journal"):
        return ok(JOURNAL_NAME, "on the disk: it is still there after a restart")
    return ok(JOURNAL_NAME, "this machine has no journal of systemd")
