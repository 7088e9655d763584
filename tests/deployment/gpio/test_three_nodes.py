"""The configuration of the three nodes on the emulated Pi is valid. These tests do not boot it."""

from pathlib import Path

import pytest

from raftpi.config.file import load_config
from tests.deployment.gpio.emulated_pi import console
from tests.deployment.gpio.three_nodes import (
    LEDS,
    ThreeNodes,
    configuration,
    led_command,
    restart_s,
)


@pytest.mark.parametrize("board", sorted(LEDS))
def test_the_configurations_are_valid(board: int, tmp_path: Path) -> None:
    path = tmp_path / "raftpi.toml"
    path.write_text(configuration(board, LEDS[board]))
    config = load_config(path)
    assert config.node.id == board
    assert (config.lamp.red, config.lamp.green, config.lamp.blue) == LEDS[board].all()


def test_no_two_leds_use_the_same_pin() -> None:
    pins = [pin for led in LEDS.values() for pin in led.all()]
    assert len(pins) == len(set(pins))


def test_the_command_of_the_led_service_is_found_in_its_unit() -> None:
    assert led_command().endswith(" --config /etc/raftpi/raftpi.toml")


def test_the_restart_delay_of_the_led_service_is_found_in_its_unit() -> None:
    assert 0 < restart_s() <= 1


@pytest.mark.parametrize("cut", range(18, 28))
def test_an_answer_is_read_when_it_is_complete(cut, tmp_path, monkeypatch):
    answer = "control: exit code 0 for 1.\n"
    first_reads = iter([answer[:cut]] * 2)
    monkeypatch.setattr(console, "text", lambda: next(first_reads, answer))
    monkeypatch.setattr(console, "type_line", lambda line: None)
    nodes = ThreeNodes(tmp_path)
    nodes.execute("start-node", 2)
    assert nodes.daemons == {2}
