"""What systemd says about a unit."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from raftpi.one_board.systemd.unit_files import GUARD_NAME
from raftpi.system.systemctl import systemctl

_LOAD_FAILURES = {
    "not-found": "is not installed",
    "masked": "is masked",
    "bad-setting": "has a bad setting",
    "error": "cannot be loaded",
}
# All properties by unit, within `asking_once`.
_known: ContextVar[dict[str, dict[str, str]] | None] = ContextVar("known", default=None)


@contextmanager
def asking_once() -> Iterator[None]:
    """Let `properties` ask systemd only once for each unit. Use it where nothing changes."""
    token = _known.set({})
    try:
        yield
    finally:
        _known.reset(token)


def properties(unit: str, *names: str) -> list[str]:
    """Return these properties of a unit. Raises what `systemctl` does."""
    known = _known.get()
    if known is None:
        found = parse_properties(systemctl("show", f"--property={','.join(names)}", unit))
    elif unit in known:
        found = known[unit]
    else:
        # systemd sends all properties anyway, and systemctl picks the wanted ones.
        found = known[unit] = parse_properties(systemctl("show", unit))
    return [found.get(name, "") for name in names]


def parse_properties(output: str) -> dict[str, str]:
    """Return the values by name from what `systemctl show` prints for one unit."""
    found = {}
    for line in output.splitlines():
        name, _, value = line.partition("=")
        found[name] = value
    return found


def is_stopped(unit: str) -> bool:
    """Return whether a unit has stopped, and no process of it is left."""
    state, group = properties(unit, "ActiveState", "ControlGroup")
    return state in ("inactive", "failed") and not group


def is_job(number: str) -> bool:
    """Return whether the property Job of a unit names one."""
    return number not in ("", "0")


def load_failure(unit: str) -> str | None:
    """Return why systemd could not start a unit at all. Raises what `systemctl` does."""
    (state,) = properties(unit, "LoadState")
    return _LOAD_FAILURES.get(state)


def unit_obstacle(unit: str) -> str | None:
    """Return why this board could not run an entry's `unit` safely, or None if it could."""
    if not unit:  # an address alone
        return None
    state, drop_ins = properties(unit, "LoadState", "DropInPaths")
    if state != "loaded":
        return f"the unit {unit} is {'not installed' if state == 'not-found' else state}"
    if GUARD_NAME not in drop_ins:
        return "systemd has not read its guard; run `systemctl daemon-reload`"
    return misnamed(unit)


def misnamed(unit: str) -> str | None:
    """Return why a guard for this name would miss the real service, or None if it would not."""
    name, kind, parts, wanted, required = properties(
        unit, "Id", "Type", "ConsistsOf", "Wants", "Requires"
    )
    # systemd starts what a unit wants even if the unit's own condition fails.
    started = {*wanted.split(), *required.split()}
    for part in sorted(parts.split()):
        if kind == "oneshot" and part in started and part.endswith(".service"):
            return f"{unit} starts {part} on every board. Use that name instead"
    if name != unit:
        return f"{unit} is another name of {name}. Use that name instead"
    return None
