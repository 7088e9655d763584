"""The systemd units of an entry: the holder, the fence, a job's timer, and the unit's guard."""

import zlib
from pathlib import Path

from raftpi.one_board.entries import Entry

DIRECTORY = Path("/etc/systemd/system")
RUNTIME_DIRECTORY = Path("/run/raftpi-one-board")
# It is read after override.conf, which could reset the conditions.
GUARD_NAME = "zz-raftpi-one-board.conf"
# Tells the holders of one release from those of another.
RELEASE = f"RAFTPI_RELEASE={zlib.crc32(bytes(Path(__file__).parent)):08x}"
# The fence runs this before the unit starts, and `apply` to see whether it was edited since. The
# first part tells whether systemd has read the files that the second part prints.
CHECKSUM_COMMAND = (
    "(systemctl show --property=NeedDaemonReload {unit}; systemctl cat {unit}) | cksum"
)

_GUARD = """\
[Unit]
# Nothing starts this unit on a standby, and nobody gets an error for trying.
ConditionPathExists={flag}
# The fence stops it with systemctl.
RefuseManualStop=no

[Service]
# After a failure, the next board has its turn.
Restart=no
"""
_GUARD_OF_A_JOB = "RemainAfterExit=no\n"
_FENCE = """\
[Unit]
Description=Permission for {name} to run on this board
# It is ordered after neither of them, because one stop would then wait for the other.
BindsTo={holder}
PropagatesStopTo={unit}
StartLimitIntervalSec=0

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStartPre=-sh -c '{checksum_command} > {checksum}'
# Only the holder creates this file, so no other start or restart of this unit succeeds.
ExecStart=mv {flag}.next {flag}
# The unit's own timeout would apply to each step of its stop anew.
# If the stop has not begun, it waits for units that are ordered after this service. The first stop
# does not wait for them, and the second one gives them the time that is left. It is repeated,
# because the start of a unit that wants the service cancels it, and the kill would come too early.
# The exit code 5 means that the unit is no longer installed.
ExecStop=-sh -c 'rm -f {flag}; \\
    systemctl is-active {unit} | grep -q deactivating \\
    || systemctl stop --job-mode=ignore-dependencies {unit}; \\
    until systemctl stop {unit} || test $$? = 5; do sleep 0.1; done'
TimeoutStopSec={stop_s}
TimeoutStopFailureMode=kill
ExecStopPost=-sh -c 'rm -f {flag}; exec systemctl kill --signal=KILL {unit}'
StandardError=null
Slice=system.slice
CPUWeight=1000
"""
_HOLDER = """\
[Unit]
Description={name}, on one board only
# So at a shutdown it can still release its lock.
After=raftpi.service network.target dbus.service
StartLimitIntervalSec=0

[Service]
Type=notify
NotifyAccess=main
ExecStart=/usr/local/bin/raftpi one-board run {name}
Environment=MALLOC_ARENA_MAX=1 RES_OPTIONS=timeout:1 {release} {timing}
RuntimeDirectory=raftpi-one-board/{name}
KillMode=mixed
TimeoutStopSec={stop_s}s 30s
LimitCORE=0
Slice=system.slice
OOMScoreAdjust=-500
NoNewPrivileges=yes
CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW CAP_SETUID CAP_SETGID CAP_KILL
SupplementaryGroups=raftpi
ProtectSystem=full
ProtectHome=read-only
"""
_OF_AN_ADDRESS = "ExecStopPost=-ip -4 address flush to {address}/32 deprecated\n"
_OF_A_SERVICE = """\
# This ends a pause. A minimal Debian has `kill` only in the shell.
ExecReload=sh -c 'kill -HUP $MAINPID'
CPUWeight=1000
# For a standby that hangs. On the holder, a timer of the kernel comes first.
WatchdogSec={stop_s}s 60s
WatchdogSignal=SIGKILL
Restart=always
RestartSec=5s
RestartSteps=5
RestartMaxDelaySec=1min

[Install]
WantedBy=multi-user.target
"""
_OF_A_JOB = "LogLevelMax=notice\nSyslogLevel=notice\n"
_TIMER = """\
[Unit]
Description=Look whether {name} is due

[Timer]
OnCalendar={calendar}
# For a run that was missed or has failed. A look writes nothing.
OnActiveSec=1s
OnUnitInactiveSec=15min
AccuracySec=1s

[Install]
WantedBy=timers.target
"""


class Units:
    """The units and files of the entry `name`. Its unit may run while `flag` exists."""

    def __init__(self, name: str) -> None:
        self.holder = f"raftpi-holder@{name}.service"
        self.timer = f"raftpi-holder@{name}.timer"
        self.fence = f"raftpi-fence@{name}.service"
        self.guard = f"{name}.service.d/{GUARD_NAME}"
        self.flag = RUNTIME_DIRECTORY / name / "held"
        # What CHECKSUM_COMMAND has printed for the running unit.
        self.checksum = self.flag.with_name("unit-checksum")

    def installed(self) -> dict[str, str]:
        """Return the texts of the files that exist, by their paths in `DIRECTORY`."""
        texts = {}
        for name in (self.timer, self.holder, self.fence, self.guard):
            if (DIRECTORY / name).exists():
                texts[name] = (DIRECTORY / name).read_text(errors="replace")
        return texts

    def timer_written_s(self) -> int | None:
        """Return when this board got the job's calendar, in seconds since 1970, if it has it."""
        try:
            return int((DIRECTORY / self.timer).stat().st_mtime)
        except FileNotFoundError:
            return None


def installed_names() -> set[str]:
    """Return the names of the entries of which this board has any file."""
    units = [*DIRECTORY.glob("raftpi-holder@?*.*"), *DIRECTORY.glob("raftpi-fence@?*.*")]
    guards = DIRECTORY.glob(f"*.service.d/{GUARD_NAME}")
    with_unit = {path.stem.partition("@")[2] for path in units if path.is_file()}
    with_guard = {path.parent.name.removesuffix(".service.d") for path in guards}
    return with_unit | with_guard


def timing_variable(timing_name: str) -> str:
    """Return the variable that tells the holders that were started with this timing from others."""
    return f"RAFTPI_HOLDER_TIMING={timing_name}"


def wanted_files(entry: Entry, board: str, timing_name: str) -> dict[str, str]:
    """Return what `Units.installed` should return on this board."""
    values = {
        **vars(Units(entry.name)),
        **entry._asdict(),
        "release": RELEASE,
        "timing": timing_variable(timing_name),
        "checksum_command": CHECKSUM_COMMAND.format(unit=entry.unit),
    }
    templates = _templates(entry, board)
    return {name: _head(entry) + text.format_map(values) for name, text in templates.items()}


def is_installed(entry: Entry, board: str) -> bool:
    """Return whether the files were written for these settings, perhaps by another release."""
    found = Units(entry.name).installed()
    is_complete = found.keys() == _templates(entry, board).keys()
    return is_complete and all(text.startswith(_head(entry)) for text in found.values())


def _templates(entry: Entry, board: str) -> dict[str, str]:
    units = Units(entry.name)
    texts = {}
    if entry.unit:
        texts[units.guard] = _GUARD
        if entry.calendar:
            texts[units.guard] += _GUARD_OF_A_JOB
    if not entry.is_for(board):
        return texts
    texts[units.holder] = _HOLDER
    if entry.address:
        texts[units.holder] += _OF_AN_ADDRESS
    if entry.unit:
        texts[units.fence] = _FENCE
    if entry.calendar:
        texts[units.holder] += _OF_A_JOB
        texts[units.timer] = _TIMER
    else:
        texts[units.holder] += _OF_A_SERVICE
    return texts


def _head(entry: Entry) -> str:
    # Without the defaults, so that a release can add a setting.
    given = {k: v for k, v in entry._asdict().items() if v != Entry._field_defaults.get(k)}
    checksum = zlib.crc32(ascii(sorted(given.items())).encode())
    return f"# Written by `raftpi one-board apply`, for the settings {checksum:08x}.\n"
