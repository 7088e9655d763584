"""The playbooks leave alone the settings of systemd that people are told to write by hand."""

import re

from raftpi.doctor.hardware import WATCHDOG_REMEDY
from tests import ROOT

SETTINGS = re.compile(r"/etc/systemd/\w+\.conf\.d/[\w-]+\.conf")


def test_files_written_by_hand_are_not_those_of_the_playbook() -> None:
    by_hand = set(
        SETTINGS.findall((ROOT / "docs/OTHER_INSTALLATIONS.md").read_text() + WATCHDOG_REMEDY)
    )
    managed = set(SETTINGS.findall((ROOT / "ansible/roles/raftpi/vars/main.yml").read_text()))
    assert (len(by_hand), len(managed), by_hand & managed) == (2, 2, set())
