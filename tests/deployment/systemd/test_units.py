"""Settings of the units that must not get lost. Virtual boards test what the units do.

Units, the playbook and containers set time limits, which must be long enough for the slowest board.
The times below are processor time on an AMD EPYC, multiplied by twelve for a Zero 2 W. The daemon
has 440,000 keys (77 MB).

- start of strip, LED service, gateway: 2.4 s, 3.8 s, 7.7 s (limit: 180 s)
- stop of LED service, gateway: 0.1 s, 0.3 s (limit: 5 s, 10 s)
- daemon until it listens; until its first write after an import: 6 s; 46 s (limit: 120 s in the
  playbook)
- stop of the daemon, without a transfer of leadership: 2.6 s (limit: 30 s)
- backup, with the daemon's part: 165 s (limit: 1 h)
- `raftpi ready` in a container: 3.2 s (limit: 10 s)
"""

import pytest

from raftpi import errors
from raftpi.cli.arguments import build
from raftpi.config.schema import KEYS
from raftpi.daemon.loop import TRANSFER_TIMEOUTS
from raftpi.daemon.main import DISK_CLOSE_TIMEOUT_S
from raftpi.errors import RaftpiError
from raftpi.raft.configuration import PROFILES
from raftpi.system.systemd import PINGS_PER_INTERVAL, open_watchdog
from tests.deployment.systemd.unit_file import (
    BACKUP,
    BACKUP_TIMER,
    DAEMON,
    GATEWAY,
    HEATER,
    LAMP,
    STRIP,
    STRIP_SYSUSERS,
    SYSUSERS,
    TMPFILES,
    Unit,
    read_unit,
    seconds,
    table,
)

# A restart can help after a full or removed SD card, but not with these.
WAITS_FOR_A_PERSON = {
    errors.UsageError,
    errors.ConfigurationError,
    errors.DirectoryRefused,
    errors.DamagedData,
    errors.NewerVersion,
    errors.KeyProblem,
}
# The longest reported time for which an SD card did not respond, in seconds.
CARD_STALL_S = 7


def allowed_again(unit):
    """Return the system calls that a unit allows after it has forbidden the privileged ones."""
    lines = unit.all("SystemCallFilter")
    assert lines[:2] == ["@system-service", "~@privileged @resources"]
    return set(" ".join(lines[2:]).split())


@pytest.fixture
def daemon() -> Unit:
    return read_unit(DAEMON)


@pytest.fixture
def lamp() -> Unit:
    return read_unit(LAMP)


@pytest.fixture
def gateway() -> Unit:
    return read_unit(GATEWAY)


@pytest.fixture(params=[DAEMON, LAMP, STRIP, GATEWAY], ids=["daemon", "lamp", "strip", "gateway"])
def unit(request: pytest.FixtureRequest) -> Unit:
    return read_unit(request.param)


def codes(kinds: set[type[RaftpiError]]) -> set[str]:
    """Return the exit codes of these errors as systemd lists them."""
    return {str(kind.exit_code) for kind in kinds}


def kinds_of(root: type[RaftpiError]) -> set[type[RaftpiError]]:
    """Return a class of errors and its subclasses, without those of other commands."""
    kinds = [kind for kind in root.__subclasses__() if not kind.__module__.startswith("raftpi.cli")]
    return {root}.union(*map(kinds_of, kinds))


def default_of(section: str, name: str) -> object:
    """Return the default of a key of the configuration."""
    [key] = [key for key in KEYS if (key.section, key.name) == (section, name)]
    return key.default


# --- restart -----------------------------------------------------------------------------------


def test_no_restart_after_an_error_that_it_cannot_repair(daemon: Unit) -> None:
    assert daemon.words("RestartPreventExitStatus") == codes(WAITS_FOR_A_PERSON)


def test_a_daemon_that_fails_for_any_other_reason_is_restarted(daemon: Unit) -> None:
    kinds = {kind for kind in kinds_of(RaftpiError) if kind.exit_code >= 10}
    restarted = codes(kinds) - daemon.words("RestartPreventExitStatus")
    assert restarted == codes({errors.StorageFailure, errors.NoSpace, errors.NotEnoughMemory})


def test_the_led_service_is_restarted_unless_it_is_misconfigured(lamp: Unit) -> None:
    kinds: set[type[RaftpiError]] = {errors.UsageError, errors.ConfigurationError}
    assert lamp.words("RestartPreventExitStatus") == codes(kinds)


def test_gateway_and_strip_are_not_restarted_if_something_is_missing(gateway: Unit) -> None:
    kinds: set[type[RaftpiError]] = {errors.UsageError, errors.ConfigurationError}
    for unit in (gateway, read_unit(STRIP)):
        assert unit.words("RestartPreventExitStatus") == codes(kinds | {errors.KeyProblem})


def test_systemd_never_gives_up_restarting(unit: Unit) -> None:
    assert unit.one("Restart") == "always"
    assert unit.one("StartLimitIntervalSec", "Unit") == "0"
    assert seconds(unit.one("RestartSec")) <= 1


def test_the_back_off_is_reset_after_a_successful_start(unit: Unit) -> None:
    assert seconds(unit.one("RestartMaxDelaySec")) > seconds(unit.one("RestartSec"))
    assert unit.one("RestartSteps").isdecimal()
    assert unit.one("ExecStartPost") == "-+/usr/bin/systemctl reset-failed %n"


def test_a_killed_led_service_is_restarted_at_once(lamp: Unit) -> None:
    assert seconds(lamp.one("RestartSec")) <= 0.1


# --- watchdog and start ------------------------------------------------------------------------


def test_the_process_reports_when_it_is_ready(unit: Unit) -> None:
    assert unit.one("Type") == "notify"
    assert unit.one("NotifyAccess") == "main"


def test_a_hanging_daemon_is_killed_in_seconds_but_not_during_a_slow_write(
    daemon: Unit,
) -> None:
    interval_s = seconds(daemon.one("WatchdogSec"))
    assert interval_s - interval_s / PINGS_PER_INTERVAL >= CARD_STALL_S
    assert interval_s + seconds(daemon.one("TimeoutAbortSec")) <= 10


def test_a_hanging_led_service_is_killed_but_not_while_the_card_stalls(lamp, tmp_path):
    interval_s = seconds(lamp.one("WatchdogSec"))
    systemd = {
        "NOTIFY_SOCKET": str(tmp_path / "notify"),
        "WATCHDOG_USEC": f"{interval_s * 1e6:.0f}",
    }
    between_pings_s = open_watchdog(systemd, 1)(0) / 1e6
    assert between_pings_s + CARD_STALL_S <= interval_s <= 10


def test_a_daemon_may_wait_for_its_network_without_a_limit(daemon: Unit) -> None:
    assert daemon.one("TimeoutStartSec") == "infinity"
    for key in ("After", "Wants", "Requires"):
        assert not daemon.words(key, "Unit") & {"network-online.target", "time-sync.target"}


def test_the_boot_does_not_wait_for_the_daemon(daemon: Unit, gateway: Unit) -> None:
    assert "raftpi.service" in gateway.words("After", "Unit")
    for unit in (daemon, gateway):
        # Otherwise multi-user.target is ordered after every unit that it wants (systemd.target(5)).
        assert unit.one("DefaultDependencies", "Unit") == "no"
        assert {"sysinit.target", "basic.target"} <= unit.words("After", "Unit")


def test_a_leadership_transfer_ends_before_systemd_kills_the_daemon(daemon: Unit) -> None:
    slowest_us = max(profile.election_max_us for profile in PROFILES.values())
    needed_s = TRANSFER_TIMEOUTS * slowest_us / 1e6 + DISK_CLOSE_TIMEOUT_S
    assert seconds(daemon.one("TimeoutStopSec")) > needed_s


def test_at_a_reboot_the_units_stop_before_the_network(daemon: Unit, gateway: Unit) -> None:
    for unit in (daemon, gateway):
        assert "network.target" in unit.words("After", "Unit")
        assert unit.words("Conflicts", "Unit") == {"shutdown.target"}
        assert unit.words("Before", "Unit") == {"shutdown.target"}


def test_the_led_service_does_not_depend_on_the_daemon(lamp: Unit) -> None:
    for key in ("Requires", "BindsTo", "PartOf", "After", "Before", "Wants", "Requisite"):
        assert not {name for name in lamp.words(key, "Unit") if name.startswith("raftpi")}
    assert not lamp.words("After", "Unit") & {"basic.target", "network.target", "sysinit.target"}


def test_all_units_start_at_boot(unit: Unit) -> None:
    assert unit.one("WantedBy", "Install") == "multi-user.target"


def test_the_example_ends_its_program_through_the_lock() -> None:
    heater = read_unit(HEATER)
    words = heater.one("ExecStart").split()
    assert build().parse_args(words[1:]).ttl == 10
    # Otherwise the program would get SIGTERM twice: from systemd and from `raftpi lock`.
    assert heater.one("KillMode") == "mixed"
    assert heater.one("Restart") == "always"
    assert "raftpi.service" in heater.words("After", "Unit")


def test_the_backup_runs_daily_on_each_board_at_another_time() -> None:
    timer = read_unit(BACKUP_TIMER)
    assert timer.one("OnCalendar", "Timer") == "daily"
    assert timer.one("FixedRandomDelay", "Timer") == "yes"
    assert timer.one("WantedBy", "Install") == "timers.target"
    assert BACKUP_TIMER.stem == BACKUP.stem


def test_a_backup_begins_within_15_minutes_of_the_boot() -> None:
    timer = read_unit(BACKUP_TIMER)
    delays = ("OnStartupSec", "RandomizedDelaySec", "AccuracySec")
    assert sum(seconds(timer.one(name, "Timer")) for name in delays) < 14 * 60
    assert not timer.all("Persistent", "Timer")


def test_a_backup_is_repeated_only_without_a_majority() -> None:
    backup = read_unit(BACKUP)
    final = backup.one("RestartPreventExitStatus").split()
    assert backup.one("Restart") == "on-failure"
    assert str(errors.Timeout.exit_code) not in final
    assert str(errors.Unavailable.exit_code) not in final
    # If an old copy cannot be deleted, each repetition would add one more.
    assert "1" in final


def test_the_backup_uses_the_configuration_and_cannot_read_data_or_keys(daemon: Unit) -> None:
    backup = read_unit(BACKUP)
    words = backup.one("ExecStart").split()
    arguments = build().parse_args(words[1:])
    assert (arguments.file, arguments.config) == (None, "/etc/raftpi/raftpi.toml")
    # The daemon must be able to see the copies.
    assert backup.one("User") == daemon.one("User")
    assert backup.one("StateDirectoryMode") == "0700"
    [directory] = [key for key in KEYS if key.path == "backup.directory"]
    assert f"/var/lib/{backup.one('StateDirectory')}`" in directory.doc
    assert set(backup.all("InaccessiblePaths")) == {"-/etc/raftpi/keys", "-/var/lib/raftpi"}
    assert "sched_setscheduler" in allowed_again(backup)


# --- users, directories and permissions --------------------------------------------------------


def test_the_units_run_the_commands_with_the_boards_configuration(
    daemon: Unit, lamp: Unit, gateway: Unit
) -> None:
    config = "--config /etc/raftpi/raftpi.toml"
    assert daemon.one("ExecStart") == f"/usr/local/bin/raftpi node {config}"
    assert gateway.one("ExecStart") == f"/usr/local/bin/raftpi web {config}"
    assert lamp.one("ExecStart") == f"/usr/bin/python3 -P -m raftpi.led {config}"
    assert "PYTHONPATH=/opt/raftpi/current" in lamp.all("Environment")
    assert daemon.one("ExecReload") == "/bin/kill -HUP $MAINPID"


def test_the_directories_match_the_configuration(daemon: Unit) -> None:
    assert f"/var/lib/{daemon.one('StateDirectory')}" == default_of("node", "data")
    assert daemon.one("StateDirectoryMode") == "0700"
    assert f"/run/{daemon.one('RuntimeDirectory')}" == default_of("node", "runtime")
    assert daemon.one("RuntimeDirectoryMode") == "0750"
    assert daemon.one("RuntimeDirectoryPreserve") == "restart"
    trusted = str(default_of("security", "trusted"))
    assert trusted.startswith(f"/etc/{daemon.one('ConfigurationDirectory')}/")


def test_the_led_service_cannot_read_keys(lamp: Unit) -> None:
    hidden = {"-/etc/raftpi/keys", "-/etc/raftpi/client.key", "-/var/lib/raftpi"}
    assert set(lamp.all("InaccessiblePaths")) == hidden


def test_the_gateway_has_low_priority_and_no_key_of_the_node(gateway: Unit, daemon: Unit) -> None:
    assert int(gateway.one("CPUWeight")) < 100 < int(daemon.one("CPUWeight"))
    assert int(gateway.one("OOMScoreAdjust")) > 0 > int(daemon.one("OOMScoreAdjust"))
    assert gateway.one("MemoryMax")
    hidden = {"-/etc/raftpi/keys", "-/var/lib/raftpi"}
    assert set(gateway.all("InaccessiblePaths")) == hidden
    assert gateway.one("CapabilityBoundingSet") == ""


def test_the_gpio_library_writes_to_a_writable_directory(lamp: Unit) -> None:
    own = f"/run/{lamp.one('RuntimeDirectory')}"
    assert f"LG_WD={own}" in lamp.all("Environment")
    assert lamp.one("WorkingDirectory") == own


def test_the_led_service_can_access_only_the_gpio_chips(lamp: Unit) -> None:
    assert lamp.one("DevicePolicy") == "closed"
    assert lamp.all("DeviceAllow") == ["char-gpiochip rw"]


def test_the_strip_service_has_only_spi_and_its_own_key(lamp: Unit) -> None:
    strip = read_unit(STRIP)
    assert (strip.one("DevicePolicy"), strip.one("DeviceAllow")) == ("closed", "char-spi rw")
    for key in ("Wants", "After"):
        assert strip.words(key, "Unit") == {"modprobe@spidev.service"}
    assert strip.all("InaccessiblePaths") == lamp.all("InaccessiblePaths")
    assert strip.one("Group") == strip.one("User")
    assert [fields[:3] for fields in table(STRIP_SYSUSERS)] == [
        ["g", strip.one("SupplementaryGroups"), "-"],
        ["u", strip.one("User"), "-"],
    ]


def test_the_strip_service_is_stopped_at_a_shutdown() -> None:
    assert read_unit(STRIP).all("DefaultDependencies", "Unit") == []


@pytest.mark.parametrize("path", [DAEMON, BACKUP, GATEWAY], ids=["daemon", "backup", "gateway"])
def test_a_unit_that_dates_data_can_read_the_state_of_the_clock_but_not_set_it(path):
    unit = read_unit(path)
    assert unit.all("ProtectClock") == []
    assert allowed_again(unit) == {"sched_setscheduler", "clock_adjtime", "clock_adjtime64"}
    assert (unit.one("CapabilityBoundingSet"), unit.one("NoNewPrivileges")) == ("", "yes")
    assert (unit.one("PrivateDevices"), unit.all("DeviceAllow")) == ("yes", [])


def test_libzmq_has_the_permissions_that_it_needs(unit: Unit, daemon: Unit) -> None:
    assert "sched_setscheduler" in allowed_again(unit)
    assert "AF_NETLINK" in daemon.words("RestrictAddressFamilies")


def test_no_core_dump_with_keys_is_written(unit: Unit) -> None:
    assert unit.one("LimitCORE") == "0"


def test_all_users_and_groups_of_the_units_exist(daemon: Unit, lamp: Unit, gateway: Unit) -> None:
    lines = table(SYSUSERS)
    users = {fields[1] for fields in lines if fields[0] == "u"}
    groups = {fields[1] for fields in lines if fields[0] == "g"}
    assert users == {daemon.one("User"), lamp.one("User"), gateway.one("User")}
    assert users == {"raftpi", "raftpi-led", "raftpi-web"}
    assert gateway.one("Group") == daemon.one("Group")
    assert groups == {daemon.one("Group"), lamp.one("Group"), lamp.one("SupplementaryGroups")}
    assert all(fields[2] == "-:raftpi" for fields in lines if fields[0] == "u")
    assert ["m", "raftpi-led", "gpio"] in lines


def test_files_have_the_owners_and_modes_that_keep_secrets() -> None:
    assert {fields[1]: (fields[0], *fields[2:5]) for fields in table(TMPFILES)} == {
        "/etc/raftpi": ("d", "0755", "root", "root"),
        "/etc/raftpi/raftpi.toml": ("z", "0644", "root", "root"),
        "/etc/raftpi/trusted.toml": ("z", "0644", "root", "root"),
        "/etc/raftpi/rights.toml": ("z", "0644", "root", "root"),
        "/etc/raftpi/client.key": ("z", "0640", "root", "raftpi"),
        "/etc/raftpi/web-tokens.toml": ("z", "0640", "root", "raftpi"),
        "/etc/raftpi/keys": ("d", "0700", "raftpi", "raftpi"),
        "/etc/raftpi/keys/*.key": ("z", "0600", "raftpi", "raftpi"),
        "/var/lib/raftpi": ("d", "0700", "raftpi", "raftpi"),
    }
