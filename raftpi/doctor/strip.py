"""Checks of the LED strip: its SPI device, the core clock, its key, and its service."""

import os
import stat
from pathlib import Path

from raftpi.config.file import Config
from raftpi.doctor.finding import CheckResult, HostSystem, ok, problem, unknown
from raftpi.doctor.hardware import ASK_SYSTEMD, groups_of
from raftpi.doctor.software import key_remedy
from raftpi.errors import KeyProblem
from raftpi.strip.process import KEY_NAME
from raftpi.system.paths import quoted
from raftpi.transport.keys import fingerprint, load_client_key, read_trust
from raftpi.transport.rights_file import read_rights, rights_path

UNIT, GROUP = "raftpi-strip", "spi"
DEVICE_NAME, CLOCK_NAME, SERVICE_NAME = "strip device", "strip clock", "strip service"
KEY_CHECK_NAME = "strip key"
BOOT_CONFIG = "/boot/firmware/config.txt"
# By the chip in the device tree: the defaults of core_freq_min and core_freq, and the best fixed
# value, in MHz ("Overclocking options" of config.txt). On a Pi 5, SPI has a clock of its own.
CORE_CLOCKS_MHZ = {"bcm2837": (250, 400, 250), "bcm2711": (200, 500, 500)}


def check_strip(config: Config, config_path: Path, board: HostSystem) -> list[CheckResult]:
    """Return the results for the strip, or none if the board has no strip."""
    state = board.run([*ASK_SYSTEMD, "--property=ActiveState", UNIT])
    if not config.strip.is_present and state in (None, "inactive"):
        return []
    results = [check_device(config.strip.device, board), *check_core_clock(board)]
    if config.security.keys is not None:
        results.append(check_key(config_path.with_name(KEY_NAME), config.security.trusted, board))
    return [*results, judge_service(state)]


def check_device(path: str, board: HostSystem) -> CheckResult:
    """Check that the device exists, and that the group of the service may use it."""
    try:
        found = (board.root / path.lstrip("/")).stat()
    except FileNotFoundError:
        remedy = f"write dtparam=spi=on into {BOOT_CONFIG} if it is missing, and restart the board"
        return problem(DEVICE_NAME, f"{path} does not exist", remedy)
    except OSError as error:
        return unknown(DEVICE_NAME, f"{path}: {error.strerror}")
    if not (stat.S_ISCHR(found.st_mode) or stat.S_ISFIFO(found.st_mode)):
        return problem(DEVICE_NAME, f"{path} is not a device", "correct `device` in [strip]")
    gid, _ = groups_of(board.read("etc/group") or "").get(GROUP, (-1, ()))
    needed = 0o060 if found.st_gid == gid else 0o006
    if found.st_mode & needed != needed:
        text = f"the group {GROUP} may not use {path}, so the strip stays dark"
        remedy = f"install {UNIT}.sysusers and {UNIT}.rules, and restart the board"
        return problem(DEVICE_NAME, text, remedy)
    return ok(DEVICE_NAME, f"{path}; the group {GROUP} may use it")


def check_core_clock(board: HostSystem) -> list[CheckResult]:
    """Check that the core clock is fixed, on those boards where the speed of SPI follows it."""
    compatible = board.read("proc/device-tree/compatible") or ""
    clocks_mhz = next((one for chip, one in CORE_CLOCKS_MHZ.items() if chip in compatible), None)
    if clocks_mhz is None:
        return []
    printed = board.run(["vcgencmd", "get_config", "int"])
    if printed is None:
        return [unknown(CLOCK_NAME, "vcgencmd does not tell the core clock", "run this with sudo")]
    # It prints what was in force at the boot, and may omit defaults.
    settings = dict(line.split("=", 1) for line in printed.splitlines() if "=" in line)
    default_low, default_high, best = clocks_mhz
    low = int(settings.get("core_freq_min", default_low))
    high = int(settings.get("core_freq", default_high))
    # Both options hold the clock at its higher value.
    if low >= high or "1" in (settings.get("core_freq_fixed"), settings.get("force_turbo")):
        return [ok(CLOCK_NAME, f"the core clock is fixed at {high} MHz")]
    text = f"the core clock changes between {low} and {high} MHz, so the colours will be wrong"
    remedy = (
        f"set core_freq={best} and core_freq_min={best} in {BOOT_CONFIG}, and restart the board"
    )
    return [problem(CLOCK_NAME, text, remedy)]


def check_key(path: Path, trusted: Path, board: HostSystem) -> CheckResult:
    """Check that the service can read its key, and that the node of this board accepts it."""
    if board.may(path, os.F_OK) and not board.may(path, os.R_OK):
        return unknown(KEY_CHECK_NAME, f"no permission to read {path}", "run this with sudo")
    rights = rights_path(trusted)
    try:
        trust, known = read_trust(trusted), read_rights(rights)
    except KeyProblem as error:
        return unknown(KEY_CHECK_NAME, str(error))  # check_keys has the remedy
    try:
        public = load_client_key(path).pair.public
    except KeyProblem as error:
        remedy = key_remedy(path, f"--owner root:{UNIT} --mode 0640")
        return problem(KEY_CHECK_NAME, str(error), remedy)
    found = path.stat()
    gid, _ = groups_of(board.read("etc/group") or "").get(UNIT, (-1, ()))
    is_owner = f"\n{UNIT}:x:{found.st_uid}:" in f"\n{board.read('etc/passwd')}"
    if not is_owner and not (found.st_gid == gid and found.st_mode & stat.S_IRGRP):
        remedy = f"sudo chown root:{UNIT} {quoted(path)}; sudo chmod 640 {quoted(path)}"
        return problem(KEY_CHECK_NAME, f"the user {UNIT} cannot read {path}", remedy)
    text = f"{path}: {fingerprint(public)}…"
    if public in known or trust.user_of(public):
        return ok(KEY_CHECK_NAME, f"{text}, accepted by this node")
    remedy = (
        f'run `make boards`, or add a [[client]] with a name, public = "{public}" and '
        f'read = ["{UNIT}/"] to {rights} on every board, and run: sudo systemctl reload raftpi'
    )
    return problem(KEY_CHECK_NAME, f"{text} is in neither {rights.name} nor {trusted.name}", remedy)


def judge_service(state: str | None) -> CheckResult:
    """Evaluate the ActiveState of the unit, which is None without systemd."""
    if state is None:
        return unknown(SERVICE_NAME, "systemd does not answer")
    if state == "active":
        return ok(SERVICE_NAME, f"{UNIT}.service runs")
    remedy = f"sudo systemctl enable --now {UNIT}; if that fails: journalctl -u {UNIT} -n 20"
    return problem(SERVICE_NAME, f"{UNIT}.service does not run", remedy)
