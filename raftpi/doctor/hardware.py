"""Checks of the board's hardware: clock, GPIO, power supply, processor and watchdog."""

import re
from collections.abc import Callable

from raftpi.doctor.finding import CheckResult, HostSystem, advice, ok, problem, unknown
from raftpi.errors import UsageError
from raftpi.formats.units import parse_duration_s
from raftpi.health.board_problems import POWER_REMEDY
from raftpi.led.kernel_gpio import HEADER_LABEL, header_chip
from raftpi.system.durations import plain_number
from raftpi.system.voltage import alarm_path
from raftpi.system.wording import join_names

ASK_SYSTEMD = ("systemctl", "show", "--value")

# --- clock ----------------------------------------------------------------------------------

CLOCK_NAME = "clock"
CLOCK_NOTE = "jobs, nightly backups and HTTPS need the right date; keys and locks do not"
# A cell has 3 V. An empty connector measures 0 or nearly 0.
BATTERY_MIN_UV = 1_000_000


def check_clock(board: HostSystem) -> CheckResult:
    """Check whether the board has a battery-backed clock, and whether its time is synchronised."""
    has_battery = any(_has_battery(board, name) for name in board.names("sys/class/rtc"))
    answer = board.run(["timedatectl", "show", "--property=NTPSynchronized", "--value"])
    is_synchronised = {"yes": True, "no": False}.get(answer or "")
    if is_synchronised is None and board.exists("run/systemd/timesync/synchronized"):
        is_synchronised = True
    return judge_clock(has_battery=has_battery, is_synchronised=is_synchronised)


def _has_battery(board: HostSystem, clock: str) -> bool:
    # A Pi 5 has a clock also without a battery. Its driver (rtc-rpi.c) reports the voltage.
    voltage_uv = board.read(f"sys/class/rtc/{clock}/battery_voltage")
    if voltage_uv is None:
        return not (board.read(f"sys/class/rtc/{clock}/name") or "").startswith("rpi-rtc")
    return voltage_uv.isdecimal() and int(voltage_uv) >= BATTERY_MIN_UV


def judge_clock(*, has_battery: bool, is_synchronised: bool | None) -> CheckResult:
    """Return the state of the clock. It is never a problem, see `CLOCK_NOTE`."""
    battery = "battery-backed clock" if has_battery else "no battery-backed clock (normal on a Pi)"
    if is_synchronised is None:
        return unknown(CLOCK_NAME, f"{battery}; synchronisation unknown; {CLOCK_NOTE}")
    time = "synchronised by NTP" if is_synchronised else "not synchronised"
    return ok(CLOCK_NAME, f"{battery}; {time}; {CLOCK_NOTE}")


# --- GPIO -----------------------------------------------------------------------------------

GPIO_NAME = "GPIO"
GPIO_GROUP, LED_UNIT = "gpio", "raftpi-led"
GPIO_PACKAGES = {"gpiozero": "python3-gpiozero", "lgpio": "python3-lgpio"}


def check_gpio(board: HostSystem) -> CheckResult:
    """Check whether the service `raftpi-led` can use the GPIO pins."""
    chips = [name for name in board.names("dev") if name.startswith("gpiochip")]
    is_header: bool | None
    try:
        number = header_chip(str(board.root / "dev"))
        is_header = number is not None
        chips = [f"gpiochip{number}"] if is_header else chips
    except OSError:
        is_header = None
    groups = groups_of(board.read("etc/group") or "")
    chip_gid = -1
    if chips and board.exists(f"dev/{chips[0]}"):
        chip_gid = (board.root / "dev" / chips[0]).stat().st_gid
    state = board.run([*ASK_SYSTEMD, "--property=ActiveState", LED_UNIT])
    gid, members = groups.get(GPIO_GROUP, (-1, ()))
    unit = board.run([*ASK_SYSTEMD, "--property=SupplementaryGroups", LED_UNIT])
    return judge_gpio(
        chips=chips,
        is_header=is_header,
        is_stopped=state not in (None, "active"),
        is_pi=board.is_pi,
        chip_has_group=bool(chips) and chip_gid == gid,
        led_has_group=LED_UNIT in members or GPIO_GROUP in (unit or "").split(),
        missing=[name for name in GPIO_PACKAGES if not board.has_module(name)],
        is_disabled=board.run([*ASK_SYSTEMD, "--property=UnitFileState", LED_UNIT]) == "disabled",
    )


def judge_gpio(
    *,
    chips: list[str],
    is_header: bool | None,
    is_stopped: bool,
    is_pi: bool,
    chip_has_group: bool,
    led_has_group: bool,
    missing: list[str],
    is_disabled: bool,
) -> CheckResult:
    """Evaluate the access to the pins. `missing` are the Python modules that are not installed.

    `chip_has_group` and `led_has_group` tell whether the device and the service belong to the group
    `gpio`. `is_disabled`: the service is disabled, because the board has no LED. `is_header`:
    `chips` is the chip of the 40-pin header (None: this user may not ask).
    """
    if is_disabled:
        return ok(GPIO_NAME, f"not checked, because {LED_UNIT}.service is disabled")
    if not chips:
        text = "no /dev/gpiochip*: this machine cannot control an LED"
        return unknown(GPIO_NAME, text) if is_pi else ok(GPIO_NAME, text)
    if is_header is False:
        text = f"none of {', '.join(chips)} belongs to the 40-pin header (label {HEADER_LABEL}…)"
        remedy = "look for errors of the GPIO driver: journalctl -k | grep -i pinctrl"
        return problem(GPIO_NAME, text, remedy) if is_pi else ok(GPIO_NAME, text)
    if missing:
        names = join_names(missing)
        packages = " ".join(GPIO_PACKAGES[name] for name in missing)
        report = problem if is_pi else advice
        return report(
            GPIO_NAME,
            f"the Python modules for the status LED are missing: {names}",
            f"sudo apt install {packages}",
        )
    if not chip_has_group:
        return advice(
            GPIO_NAME,
            f"/dev/{chips[0]} does not belong to the group {GPIO_GROUP}, so only root can control "
            "the status LED",
            f"write this into /etc/udev/rules.d/99-{LED_UNIT}.rules, and restart the board: "
            f'SUBSYSTEM=="gpio", KERNEL=="gpiochip*", GROUP="{GPIO_GROUP}", MODE="0660"',
        )
    if not led_has_group:
        return advice(
            GPIO_NAME,
            f"{LED_UNIT}.service is not in the group {GPIO_GROUP}, so the status LED stays dark",
            f"install {LED_UNIT}.service, or run: sudo usermod -aG {GPIO_GROUP} {LED_UNIT}",
        )
    if is_stopped:
        text = f"{LED_UNIT}.service does not run, so the status LED does not show the state"
        remedy = (
            f"see the reason with `journalctl -u {LED_UNIT} -n 20`, fix it, and run: "
            f"sudo systemctl start {LED_UNIT}"
        )
        return advice(GPIO_NAME, text, remedy)
    if is_header is None:
        return unknown(GPIO_NAME, "the GPIO chips cannot be read", "run this with sudo")
    return ok(GPIO_NAME, f"{chips[0]}; gpiozero and lgpio are installed")


def groups_of(text: str) -> dict[str, tuple[int, tuple[str, ...]]]:
    """Return (gid, members) of each group in the text of /etc/group, see group(5)."""
    groups: dict[str, tuple[int, tuple[str, ...]]] = {}
    for line in text.splitlines():
        fields = line.split(":")
        if len(fields) == 4 and fields[2].isdecimal():
            groups[fields[0]] = (int(fields[2]), tuple(filter(None, fields[3].split(","))))
    return groups


# --- power supply ---------------------------------------------------------------------------

POWER_NAME = "power supply"
# Bits of `vcgencmd get_throttled`: raspberrypi.com/documentation/computers/os.html
LOW_NOW, HOT_NOW = 1 << 0, 1 << 2
LOW_BEFORE, HOT_BEFORE = 1 << 16, 1 << 18
# These models have no undervoltage detector, so the firmware never reports a low voltage
# (Raspberry Pi documentation, "Power supply warnings"). The B+ is called "Model B Plus".
MODELS_WITHOUT_DETECTOR = (
    "Raspberry Pi Zero",
    "Raspberry Pi Model A Rev",
    "Raspberry Pi Model B Rev",
)


def check_power(board: HostSystem) -> CheckResult:
    """Check whether the firmware or the kernel has detected a low voltage or overheating."""
    return judge_power(
        throttled=_throttled(board),
        alarm=_alarm(board),
        is_pi=board.is_pi,
        has_detector=not board.model.startswith(MODELS_WITHOUT_DETECTOR),
    )


def judge_power(
    *, throttled: int | None, alarm: bool | None, is_pi: bool, has_detector: bool = True
) -> CheckResult:
    """Evaluate the firmware's bits and the kernel's undervoltage alarm; None means unreadable."""
    bits = throttled or 0
    if bits & LOW_NOW or alarm:
        return problem(POWER_NAME, "the voltage is too low now", POWER_REMEDY)
    if bits & LOW_BEFORE:
        return advice(POWER_NAME, "the voltage was too low since power-on", POWER_REMEDY)
    if bits & (HOT_NOW | HOT_BEFORE):
        when = "now" if bits & HOT_NOW else "since power-on"
        return advice(
            POWER_NAME, f"the processor was slowed down by heat {when}", "add a heat sink or a fan"
        )
    if is_pi and not has_detector:
        return unknown(
            POWER_NAME,
            "this model cannot detect a low voltage",
            "make sure that the power supply has 5.1 V and 2.5 A",
        )
    if throttled is None and alarm is None:
        if not is_pi:
            return unknown(POWER_NAME, "only checked on a Raspberry Pi")
        return unknown(POWER_NAME, "the voltage cannot be read", "run this with sudo")
    text = "no low voltage now" if throttled is None else "no low voltage since power-on"
    return ok(POWER_NAME, text)


def _throttled(board: HostSystem) -> int | None:
    found = re.search(r"throttled=0x([0-9a-fA-F]+)", board.run(["vcgencmd", "get_throttled"]) or "")
    return int(found[1], 16) if found else None


def _alarm(board: HostSystem) -> bool | None:
    path = alarm_path(board.root)
    if path is None:
        return None
    value = board.read(str(path.relative_to(board.root)))
    return None if value is None else value != "0"


# --- processor ------------------------------------------------------------------------------

PROCESSOR_NAME = "processor"
LOOP_COUNT = 20_000
REPEAT_COUNT = 5
# A desktop needs about 1 ms, and a Pi Zero 2 W probably 10 ms. At 60 ms one turn of the daemon's
# event loop takes tens of milliseconds, as long as a heartbeat interval of the profile `wired`.
SLOW_US = 60_000


def measure_processor_us(clock_us: Callable[[], int]) -> int:
    """Return the shortest of several times that Python needs for a fixed loop."""
    times_us: list[int] = []
    for _ in range(REPEAT_COUNT):
        before_us = clock_us()
        total = 0
        for number in range(LOOP_COUNT):
            total += number & 7
        times_us.append(clock_us() - before_us)
    return min(times_us)


def judge_processor(time_us: int) -> CheckResult:
    """Evaluate whether the processor is fast enough for every timing profile."""
    text = f"Python needs {time_us / 1000:.1f} ms for {LOOP_COUNT} loops"
    if time_us > SLOW_US:
        remedy = 'set timing = "slow" in [cluster] on every board, and restart them'
        return advice(PROCESSOR_NAME, f"{text}: too slow for the timings wired and wifi", remedy)
    return ok(PROCESSOR_NAME, text)


# --- watchdog -------------------------------------------------------------------------------

WATCHDOG_NAME = "watchdog"
# The playbook may delete its own file, raftpi.conf. That one sorts later, so it overrides this one.
WATCHDOG_REMEDY = (
    "write RuntimeWatchdogSec=14s below [Manager] in "
    "/etc/systemd/system.conf.d/raftpi-local.conf, then run: sudo systemctl daemon-reexec"
)


def check_watchdog(board: HostSystem) -> CheckResult:
    """Check whether there is a hardware watchdog, and whether systemd uses it."""
    interval = board.run([*ASK_SYSTEMD, "--property=RuntimeWatchdogUSec"])
    last_ping = board.run([*ASK_SYSTEMD, "--property=WatchdogLastPingTimestamp"])
    return judge_watchdog(
        has_device=board.exists("dev/watchdog") or board.exists("dev/watchdog0"),
        interval_s=None if interval is None else parse_span_s(interval),
        is_used=bool(last_ping),
        is_pi=board.is_pi,
    )


def judge_watchdog(
    *, has_device: bool, interval_s: float | None, is_used: bool, is_pi: bool
) -> CheckResult:
    """Evaluate the time that systemd is configured to use for the watchdog (0: off, None: unknown).

    `is_used` tells whether systemd has reset the watchdog since its start. It has not if the kernel
    rejected the time: the hardware of a Raspberry Pi counts up to 15 s, and kernels from before
    January 2024 accept no longer time (raspberrypi/linux#5838).
    """
    if not has_device:
        text = "this machine has none, so it does not restart if its kernel hangs"
        remedy = "add dtparam=watchdog=on to /boot/firmware/config.txt" if is_pi else ""
        return advice(WATCHDOG_NAME, text, remedy) if is_pi else ok(WATCHDOG_NAME, text)
    if interval_s is None:
        return unknown(WATCHDOG_NAME, "available; unknown whether systemd uses it")
    if interval_s == 0:
        return advice(WATCHDOG_NAME, "available, but off", WATCHDOG_REMEDY)
    interval = f"{plain_number(interval_s)} s"
    if not is_used:
        text = f"off, because the kernel did not accept the configured time of {interval}"
        return advice(WATCHDOG_NAME, text, WATCHDOG_REMEDY)
    return ok(WATCHDOG_NAME, f"on: the board restarts if its kernel hangs for {interval}")


def parse_span_s(text: str) -> float | None:
    """Parse a time span of systemctl, like "1min 30s", "0" or "infinity". None if it is invalid."""
    if text == "infinity":
        return 0.0
    if text.isdecimal():
        text += "us"
    try:
        return parse_duration_s(" ".join(text.split()))
    except UsageError:
        return None
