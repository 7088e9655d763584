"""The request to the kernel that switches the LED to red, and when it is not sent."""

import os
import struct
import subprocess
import sys
from pathlib import Path

import pytest

from raftpi.led import kernel_gpio
from tests.support.fake_chips import BOARDS, FORBIDDEN, OTHER, answer_for_chips, create_chips

# Size and offsets of struct gpio_v2_line_request in <linux/gpio.h>, as a C compiler computes them.
SIZE, CONSUMER, FLAGS, ATTRIBUTE_COUNT, FIRST_ATTRIBUTE, LINE_COUNT, FD = (
    592,
    256,
    288,
    296,
    320,
    560,
    588,
)


@pytest.mark.parametrize(("is_anode", "levels"), [(False, 0b001), (True, 0b110)])
def test_the_request_has_the_layout_of_the_kernel(is_anode: bool, levels: int) -> None:
    data = kernel_gpio.request_bytes((17, 27, 22), is_anode)
    assert len(data) == SIZE
    assert struct.unpack_from("=4I", data) == (17, 27, 22, 0)
    assert data[CONSUMER : CONSUMER + 11] == b"raftpi-led\0"
    assert struct.unpack_from("=QI", data, FLAGS) == (1 << 3, 1)
    assert FLAGS + 8 == ATTRIBUTE_COUNT
    # Attribute: id (2: output values), padding, values by line, mask of lines.
    assert struct.unpack_from("=IIQQ", data, FIRST_ATTRIBUTE) == (2, 0, levels, 0b111)
    assert struct.unpack_from("=I", data, LINE_COUNT) == (3,)
    assert struct.unpack_from("=i", data, FD) == (0,)


def test_simulated_pins_need_no_request(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    opened: list[str] = []
    monkeypatch.setattr(os, "open", lambda path, flags: opened.append(path))
    environment = os.environ.copy()
    environment["GPIOZERO_PIN_FACTORY"] = "mock"
    monkeypatch.setattr(os, "environ", environment)
    kernel_gpio.show_red(str(tmp_path / "missing"), os.environ)
    assert opened == []
    assert kernel_gpio.held is None


def test_the_service_shows_red_before_its_slow_imports() -> None:
    program = (
        "import runpy, sys; from raftpi.led import kernel_gpio; "
        "kernel_gpio.show_red = lambda *_: print('red', {'gpiozero', 'zmq'} & set(sys.modules)); "
        "runpy.run_module('raftpi.led', run_name='__main__')"
    )
    printed = subprocess.check_output([sys.executable, "-c", program, "--help"], text=True)
    assert printed.splitlines()[0] == "red set()"


def test_a_machine_without_gpio_pins_is_no_error(tmp_path: Path) -> None:
    program = (
        "import os, sys; from raftpi.led import kernel_gpio; "
        f"kernel_gpio.DEVICES = {str(tmp_path)!r}; "
        f"kernel_gpio.show_red({str(tmp_path)!r}, os.environ); "
        "assert kernel_gpio.held is None; kernel_gpio.release(); "
        "heavy = {'gpiozero', 'zmq', 'argparse', 'raftpi.health.status_led'}; "
        "print(sorted(heavy & set(sys.modules)))"
    )
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True, timeout=60
    )
    assert done.stdout.strip() == "[]"


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("", (kernel_gpio.DEFAULT_PINS, False)),
        ('[lamp]\nred = 5\ngreen = 6\nblue = 13\ncommon = "anode"', ((5, 6, 13), True)),
        ("[lamp]\nred = 'x'", (kernel_gpio.DEFAULT_PINS, False)),
        ("lamp = 3", (kernel_gpio.DEFAULT_PINS, False)),
        ("[lamp", (kernel_gpio.DEFAULT_PINS, False)),
    ],
)
def test_pins_are_read_and_errors_in_the_file_are_ignored(
    tmp_path: Path, text: str, expected: tuple[tuple[int, int, int], bool]
) -> None:
    path = tmp_path / "raftpi.toml"
    path.write_text(text)
    assert kernel_gpio._read_pins(str(path), {}) == expected


def test_the_environment_overrides_the_pins(tmp_path: Path) -> None:
    environment = {"RAFTPI_LAMP_RED": "5", "RAFTPI_LAMP_COMMON": "anode"}
    assert kernel_gpio._read_pins(str(tmp_path / "missing"), environment) == ((5, 27, 22), True)


def test_pins_can_be_released_twice() -> None:
    read_fd, write_fd = os.pipe()
    held = kernel_gpio.HeldLines(write_fd)
    held.release()
    held.release()
    assert os.read(read_fd, 1) == b""
    os.close(read_fd)


@pytest.mark.parametrize("board", BOARDS)
def test_the_chip_of_the_header_is_found_by_its_label(board, tmp_path, monkeypatch) -> None:
    labels, number = BOARDS[board]
    create_chips(tmp_path, labels)
    (tmp_path / "gpiochip7").symlink_to("gone")
    (tmp_path / "gpiochip-header").touch()
    answer_for_chips(monkeypatch)
    assert kernel_gpio.header_chip(str(tmp_path)) == number


def test_a_forbidden_chip_matters_only_if_it_may_be_the_header(tmp_path, monkeypatch) -> None:
    answer_for_chips(monkeypatch)
    create_chips(tmp_path, {0: OTHER})
    assert kernel_gpio.header_chip(str(tmp_path)) is None
    create_chips(tmp_path, {1: FORBIDDEN})
    with pytest.raises(PermissionError):
        kernel_gpio.header_chip(str(tmp_path))
    create_chips(tmp_path, {2: "pinctrl-rp1"})
    assert kernel_gpio.header_chip(str(tmp_path)) == 2
