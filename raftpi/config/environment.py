"""Settings from environment variables, which override raftpi.toml.

RAFTPI_<SECTION>_<SETTING> stands for a setting of config/schema.py, and RAFTPI_MEMBERS for all
[[member]] tables. An empty variable counts as not set. The values are put into the parsed file, so
config/file.py checks both with the same rules.
"""

import re
import tomllib
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from raftpi.config.schema import KEYS, MEMBER_SECTION, SECTIONS, ConfigKey, ValueType, shown
from raftpi.errors import ConfigurationError
from raftpi.system.wording import closest_name

PREFIX = "RAFTPI_"
MEMBERS = "RAFTPI_MEMBERS"
# The only file that may be missing. Another path was typed, and may have a mistake.
DEFAULT_PATH = "/etc/raftpi/raftpi.toml"
PORTS = {"peer": 7101, "client": 7201, "status": 7301}

_SETTINGS = {
    f"{PREFIX}{key.section}_{key.name}".upper(): key
    for key in KEYS
    if key.section != MEMBER_SECTION
}
VARIABLES = (*_SETTINGS, MEMBERS)

_TRUTHS = dict.fromkeys(("true", "yes", "on", "1"), True)
_TRUTHS |= dict.fromkeys(("false", "no", "off", "0"), False)
_MEMBER = r"(?:(?P<name>[^=]+)=)?(?P<host>\[[^=]+\]|[^=:/]+)"
# Kubernetes sets such variables for every Service, also for one named raftpi or raftpi-web.
_OF_SERVICE = r"\w*_(SERVICE_HOST|SERVICE_PORT|PORT_\d+_|PORT=\w+://)"


def override(document: dict[str, Any], environment: Mapping[str, str]) -> dict[str, str]:
    """Put the settings of `environment` into a parsed raftpi.toml, without checking their values.

    Returns the variables that were used, by "section.setting" or "member". Raises
    ConfigurationError if RAFTPI_MEMBERS is not a list of hosts.
    """
    used = {}
    for variable, key in _SETTINGS.items():
        text = environment.get(variable, "").strip()
        if text and isinstance(document.setdefault(key.section, {}), dict):
            document[key.section][key.name] = _value(key, text)
            used[key.path] = variable
    if has_members(environment):
        entries = _items(environment[MEMBERS].strip().strip("\"'"))
        document[MEMBER_SECTION] = [_member(*entry) for entry in enumerate(entries, start=1)]
        used[MEMBER_SECTION] = MEMBERS
    return used


def has_members(environment: Mapping[str, str]) -> bool:
    """Return whether the environment names the members. Then DEFAULT_PATH is not needed."""
    return bool(environment.get(MEMBERS, "").strip())


def id_of_host(host_name: str, members: Iterable[tuple[int, str]]) -> int | None:
    """Return the id of the member (id, name) that has the host's name, or else its first label."""
    ids = {name.lower(): member_id for member_id, name in members}
    return ids.get(host_name.lower(), ids.get(host_name.lower().partition(".")[0]))


def misspelled(environment: Mapping[str, str]) -> tuple[str, ...]:
    """Return a warning for each variable that looks like a setting but is none."""
    warnings = []
    for variable, text in sorted(environment.items()):
        if not variable.startswith(PREFIX) or variable in VARIABLES:
            continue
        if re.match(_OF_SERVICE, f"{variable}={text}"):
            continue
        name = variable.removeprefix(PREFIX).upper()
        known = [one.removeprefix(PREFIX) for one in VARIABLES]
        close = [one for one in known if one.partition("_")[2] == name]  # the section is missing
        if not close and (closest := closest_name(name, known)):
            close = [closest]
        is_setting = any(key.name == name.lower() for key in KEYS)
        if close or is_setting or name.partition("_")[0].lower() in SECTIONS:
            meant = " or ".join(PREFIX + one for one in close)
            hint = f"; did you mean {meant}?" if close else ""
            warnings.append(f"the variable {variable} is not a setting and is ignored{hint}")
    return tuple(warnings)


def _value(key: ConfigKey, text: str) -> object:
    """Return the value that `text` means for this setting, or the text if it means none."""
    if text.startswith(('"', "'", "[")):
        # Written as in the file. Also, `docker run --env-file` does not remove quotes.
        with suppress(ValueError, RecursionError):
            value = tomllib.loads(f"value = {text}")["value"]
            if not isinstance(value, str):
                return value
            text = value
    if key.kind is ValueType.WHOLE:
        with suppress(ValueError):
            return int(text)
    if key.kind is ValueType.TRUTH:
        return _TRUTHS.get(text.lower(), text)
    if key.kind is ValueType.CHOICE:
        return text.lower()
    return _items(text) if isinstance(key.default, tuple) else text


def _items(text: str) -> list[str]:
    return re.sub(r"\s*=\s*", "=", text).replace(",", " ").split()


def _member(member_id: int, entry: str) -> dict[str, object]:
    found = re.fullmatch(_MEMBER, entry)
    if found is None:
        raise ConfigurationError(
            f"{MEMBERS}: {shown(entry)} must be HOST or NAME=HOST, without a port; "
            "write an IPv6 address in brackets"
        )
    host = found["host"]
    is_address = host.replace(".", "").isdigit()
    name = found["name"] or (host if is_address else host.partition(".")[0])
    endpoints = {purpose: f"tcp://{host}:{port}" for purpose, port in PORTS.items()}
    return {"id": member_id, "name": name, **endpoints}
