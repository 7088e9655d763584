"""The guides for the installation: wiring, timing and configuration are those of the product."""

import re
from xml.etree import ElementTree

import pytest

from raftpi.config.file import check_text
from raftpi.config.schema import KEYS
from raftpi.raft.configuration import PROFILES
from tests import ROOT
from tests.project.docs.blocks import blocks

GUIDE = (ROOT / "HARDWARE_SETUP.md").read_text(encoding="utf-8")


def test_the_configuration_for_an_installation_by_hand_is_valid() -> None:
    (example,) = blocks("docs/OTHER_INSTALLATIONS.md", "toml", "[node]")
    assert check_text(example, "raftpi.toml").me.name == "pi1"


def test_the_timings_are_those_of_the_profiles() -> None:
    page = (ROOT / "docs/OPERATIONS.md").read_text(encoding="utf-8")
    for name, timing in PROFILES.items():
        low_ms, high_ms = timing.election_min_us // 1000, timing.election_max_us // 1000
        range_ms = f"{low_ms}–{high_ms} ms"
        range_s = f"{low_ms / 1000:g}–{high_ms / 1000:g} s"
        (row,) = re.findall(rf"^\| `{name}` \|.*$", page, re.MULTILINE)
        assert range_ms in row or range_s in row
        assert f"| {timing.heartbeat_us // 1000} ms |" in row


@pytest.mark.parametrize("kind", ["cathode", "anode"])
def test_the_drawings_and_the_wiring_table_agree(kind: str) -> None:
    drawing = ROOT / f"docs/images/wiring-common-{kind}.svg"
    assert f"({drawing.relative_to(ROOT).as_posix()})" in GUIDE
    words = " ".join(ElementTree.parse(drawing).getroot().itertext())
    defaults = {key.name: key.default for key in KEYS if key.section == "lamp"}
    pins = {"red": ("330 Ω", 11), "green": ("100 Ω", 13), "blue": ("100 Ω", 15)}
    for color, (resistor, pin) in pins.items():
        gpio = f"GPIO{defaults[color]}"
        assert f"| {color} | {resistor} | {gpio} | {pin} |" in GUIDE
        assert f"pin {pin}" in words
        assert gpio in words
        assert resistor in words
    assert "3V3, never 5 V" in words or kind == "cathode"
