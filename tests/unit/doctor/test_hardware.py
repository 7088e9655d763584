"""The checks of clock, GPIO, power supply, processor and watchdog."""

import itertools
import os
import re
from collections.abc import Sequence
from pathlib import Path

import pytest

from raftpi.doctor.finding import CheckResult, Severity
from raftpi.doctor.hardware import (
    check_clock,
    check_gpio,
    check_power,
    check_watchdog,
    judge_processor,
    measure_processor_us,
    parse_span_s,
)
from tests import ROOT
from tests.support.fake_chips import BOARDS, FORBIDDEN, OTHER, answer_for_chips, create_chips
from tests.unit.doctor.fake_board import fake_board

# --- clock ----------------------------------------------------------------------------------

ASK_CLOCK = "timedatectl show --property=NTPSynchronized --value"


def test_a_board_without_a_battery_backed_clock_is_ok(tmp_path: Path) -> None:
    found = check_clock(fake_board(tmp_path, commands={ASK_CLOCK: "yes"}))
    assert found.severity is Severity.OK
    assert "no battery-backed clock" in found.text
    assert "; synchronised by NTP" in found.text


def test_a_clock_that_is_not_synchronised_is_ok(tmp_path: Path) -> None:
    board = fake_board(
        tmp_path, commands={ASK_CLOCK: "no"}, files={"sys/class/rtc/rtc0/name": "pcf"}
    )
    found = check_clock(board)
    assert found.severity is Severity.OK
    assert found.text.startswith("battery-backed clock; not synchronised")
    assert "jobs, nightly backups and HTTPS need the right date" in found.text


@pytest.mark.parametrize(
    ("voltage_uv", "has_battery"), [("0", False), ("4273", False), (None, False), ("2964099", True)]
)
def test_the_clock_of_a_pi_5_may_have_no_battery(tmp_path, voltage_uv, has_battery) -> None:
    files = {"sys/class/rtc/rtc0/name": "rpi-rtc soc:rpi_rtc"}
    if voltage_uv is not None:
        files["sys/class/rtc/rtc0/battery_voltage"] = voltage_uv
    found = check_clock(fake_board(tmp_path, commands={ASK_CLOCK: "yes"}, files=files))
    assert found.text.startswith("battery-backed" if has_battery else "no battery-backed")


def test_without_timedatectl_a_file_of_systemd_is_used(tmp_path: Path) -> None:
    mark = {"run/systemd/timesync/synchronized": ""}
    assert check_clock(fake_board(tmp_path / "a", files=mark)).severity is Severity.OK
    assert check_clock(fake_board(tmp_path / "b")).severity is Severity.UNKNOWN


# --- GPIO -----------------------------------------------------------------------------------

ASK_GROUPS = "systemctl show --value --property=SupplementaryGroups raftpi-led"
ASK_STATE = "systemctl show --value --property=UnitFileState raftpi-led"
ASK_ACTIVE = "systemctl show --value --property=ActiveState raftpi-led"


@pytest.fixture(autouse=True)
def chips(monkeypatch: pytest.MonkeyPatch) -> None:
    answer_for_chips(monkeypatch)


def gpio_result(
    tmp_path: Path,
    *,
    modules: Sequence[str] = ("gpiozero", "lgpio"),
    members: str = "raftpi-led",
    gid: int | None = None,
    unit: str = "",
    state: str = "enabled",
    active: str = "active",
    labels: dict[int, str] = BOARDS["Pi 4"][0],
    is_pi: bool = True,
) -> CheckResult:
    gid = os.getegid() if gid is None else gid
    create_chips(tmp_path / "dev", labels)
    files = {
        "dev/gpiomem": "",
        "etc/group": f"root:x:0:\nnonsense\ngpio:x:{gid}:{members}\n",
    }
    commands = {ASK_GROUPS: unit, ASK_STATE: state, ASK_ACTIVE: active}
    return check_gpio(
        fake_board(tmp_path, files=files, modules=modules, commands=commands, is_pi=is_pi)
    )


@pytest.mark.parametrize("board", BOARDS)
def test_a_prepared_board_is_ok(tmp_path: Path, board: str) -> None:
    labels, number = BOARDS[board]
    finding = gpio_result(tmp_path, labels=labels)
    assert finding.severity is Severity.OK
    assert finding.text.startswith(f"gpiochip{number};")


def test_without_the_chip_of_the_header_a_pi_is_not_ok(tmp_path: Path) -> None:
    assert gpio_result(tmp_path / "a", labels={11: OTHER}).severity is Severity.PROBLEM
    assert gpio_result(tmp_path / "b", labels={0: OTHER}, is_pi=False).severity is Severity.OK
    assert gpio_result(tmp_path / "c", labels={0: FORBIDDEN}).severity is Severity.UNKNOWN


@pytest.mark.parametrize("active", ["activating", "failed", "inactive"])
def test_an_led_service_that_does_not_run_is_not_ok(tmp_path: Path, active: str) -> None:
    finding = gpio_result(tmp_path, active=active)
    assert finding.severity is Severity.ADVICE
    assert "journalctl -u raftpi-led" in finding.remedy


def test_the_group_may_come_from_the_systemd_unit(tmp_path: Path) -> None:
    assert gpio_result(tmp_path / "a", members="pi", unit="gpio").severity is Severity.OK
    finding = gpio_result(tmp_path / "b", members="pi")
    assert finding.severity is Severity.ADVICE
    assert "usermod -aG gpio raftpi-led" in finding.remedy


def test_missing_gpio_modules_are_a_problem_on_a_pi(tmp_path: Path) -> None:
    finding = gpio_result(tmp_path / "pi", modules=("gpiozero",))
    assert finding.severity is Severity.PROBLEM
    assert finding.remedy == "sudo apt install python3-lgpio"
    assert gpio_result(tmp_path / "pc", modules=(), is_pi=False).severity is Severity.ADVICE


def test_a_board_without_an_led_needs_no_gpio_modules(tmp_path: Path) -> None:
    assert gpio_result(tmp_path, modules=(), state="disabled").severity is Severity.OK


def test_a_gpio_device_of_another_group_gets_advice(tmp_path: Path) -> None:
    finding = gpio_result(tmp_path, gid=os.getegid() + 4711)
    assert finding.severity is Severity.ADVICE
    assert 'GROUP="gpio"' in finding.remedy


def test_a_missing_gpio_device_is_only_unexpected_on_a_pi(tmp_path: Path) -> None:
    assert check_gpio(fake_board(tmp_path / "pi")).severity is Severity.UNKNOWN
    assert check_gpio(fake_board(tmp_path / "pc", is_pi=False)).severity is Severity.OK


# --- power supply ---------------------------------------------------------------------------

ASK_POWER = "vcgencmd get_throttled"
SENSOR = {"sys/class/hwmon/hwmon0/name": "cpu_thermal", "sys/class/hwmon/hwmon1/name": "rpi_volt"}


@pytest.mark.parametrize(
    ("answer", "severity", "told"),
    [
        ("throttled=0x0", Severity.OK, "no low voltage since power-on"),
        ("throttled=0x50005", Severity.PROBLEM, "too low now"),
        ("throttled=0x50000", Severity.ADVICE, "was too low"),
        ("throttled=0x40000", Severity.ADVICE, "heat since power-on"),
        ("throttled=0x4", Severity.ADVICE, "heat now"),
        ("throttled=0x20002", Severity.OK, "no low voltage"),
        ("error=1", Severity.UNKNOWN, "cannot be read"),
    ],
)
def test_the_bits_of_the_firmware_are_evaluated(
    tmp_path: Path, answer: str, severity: Severity, told: str
) -> None:
    found = check_power(fake_board(tmp_path, commands={ASK_POWER: answer}))
    assert found.severity is severity
    assert told in found.text


@pytest.mark.parametrize(("alarm", "severity"), [("0\n", Severity.OK), ("1\n", Severity.PROBLEM)])
def test_without_the_firmware_the_alarm_of_the_kernel_is_used(
    tmp_path: Path, alarm: str, severity: Severity
) -> None:
    files = {**SENSOR, "sys/class/hwmon/hwmon1/in0_lcrit_alarm": alarm}
    assert check_power(fake_board(tmp_path, files=files)).severity is severity


def test_without_both_the_voltage_is_unknown(tmp_path: Path) -> None:
    on_pi = check_power(fake_board(tmp_path / "pi", files=SENSOR))
    assert (on_pi.severity, on_pi.remedy) == (Severity.UNKNOWN, "run this with sudo")
    assert (
        "only checked on a Raspberry Pi"
        in check_power(fake_board(tmp_path / "pc", is_pi=False)).text
    )


@pytest.mark.parametrize("model", ["Zero 2 W Rev 1.0", "Model B Rev 2"])
def test_some_models_cannot_detect_a_low_voltage(tmp_path: Path, model: str) -> None:
    files = {"proc/device-tree/model": f"Raspberry Pi {model}\0"}
    result = check_power(
        fake_board(tmp_path / "a", files=files, commands={ASK_POWER: "throttled=0x0"})
    )
    assert result.severity is Severity.UNKNOWN
    assert "cannot detect a low voltage" in result.text
    hot = fake_board(tmp_path / "b", files=files, commands={ASK_POWER: "throttled=0x4"})
    assert "heat now" in check_power(hot).text


def test_the_b_plus_can_detect_a_low_voltage(tmp_path: Path) -> None:
    files = {"proc/device-tree/model": "Raspberry Pi Model B Plus Rev 1.2\0"}
    board = fake_board(tmp_path, files=files, commands={ASK_POWER: "throttled=0x0"})
    assert check_power(board).severity is Severity.OK


# --- processor ------------------------------------------------------------------------------


def test_the_fastest_of_several_runs_counts() -> None:
    spans = iter([9, 4, 7, 5, 6])
    clock = itertools.chain.from_iterable((100, 100 + span) for span in spans)
    assert measure_processor_us(lambda: next(clock)) == 4


def test_a_slow_processor_needs_the_timing_slow() -> None:
    assert judge_processor(10_000).severity is Severity.OK
    assert 'timing = "slow"' in judge_processor(100_000).remedy


# --- watchdog -------------------------------------------------------------------------------

ASK_INTERVAL = "systemctl show --value --property=RuntimeWatchdogUSec"
ASK_PING = "systemctl show --value --property=WatchdogLastPingTimestamp"


def watchdog_result(
    tmp_path: Path, interval: str | None, last_ping: str = "Tue 2026-12-22 03:18:02 UTC"
) -> CheckResult:
    commands = {} if interval is None else {ASK_INTERVAL: interval, ASK_PING: last_ping}
    return check_watchdog(fake_board(tmp_path, files={"dev/watchdog": ""}, commands=commands))


@pytest.mark.parametrize(
    ("text", "span_s"),
    [
        ("0", 0),
        ("infinity", 0),
        ("10s", 10),
        ("1min", 60),
        ("1min 30s", 90),
        ("500ms", 0.5),
        ("15000000", 15),
        ("1h", 3600),
        ("soon", None),
        ("3 apples", None),
        ("", None),
    ],
)
def test_time_spans_of_systemctl_are_parsed(text: str, span_s: float | None) -> None:
    assert parse_span_s(text) == span_s


@pytest.mark.parametrize(("interval", "shown"), [("10s", "10 s"), ("1min", "60 s")])
def test_a_watchdog_that_systemd_uses_is_ok(tmp_path: Path, interval: str, shown: str) -> None:
    finding = watchdog_result(tmp_path, interval)
    assert finding.severity is Severity.OK
    assert shown in finding.text


def test_a_time_that_the_kernel_rejects_gets_advice(tmp_path: Path) -> None:
    finding = watchdog_result(tmp_path, "1min", last_ping="")
    assert finding.severity is Severity.ADVICE
    assert "did not accept the configured time of 60 s" in finding.text
    assert "RuntimeWatchdogSec=14s" in finding.remedy


@pytest.mark.parametrize("answer", ["0", "infinity"])
def test_a_watchdog_that_is_off_gets_advice(tmp_path: Path, answer: str) -> None:
    finding = watchdog_result(tmp_path, answer)
    assert finding.severity is Severity.ADVICE
    assert "RuntimeWatchdogSec=14s" in finding.remedy


def test_the_remedy_has_the_time_of_the_playbook(tmp_path: Path) -> None:
    role = ROOT / "ansible/roles/raftpi"
    (time_s,) = re.findall(r"=(\d+)s ", watchdog_result(tmp_path, "0").remedy)
    assert f"raftpi_watchdog_s: {time_s}\n" in (role / "defaults/main.yml").read_text()


def test_without_systemd_the_watchdog_is_unknown(tmp_path: Path) -> None:
    assert watchdog_result(tmp_path, None).severity is Severity.UNKNOWN


def test_a_missing_watchdog_gets_advice_only_on_a_pi(tmp_path: Path) -> None:
    pi = check_watchdog(fake_board(tmp_path / "pi"))
    assert (pi.severity, "dtparam" in pi.remedy) == (Severity.ADVICE, True)
    assert check_watchdog(fake_board(tmp_path / "pc", is_pi=False)).severity is Severity.OK
