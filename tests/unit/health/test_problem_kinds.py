"""The table of the kinds of problems agrees with the manual, with `doctor` and with 0.5.0."""

import re

from raftpi.doctor import access, backups, cluster, disk, hardware, restore, software
from raftpi.health.cluster_health import assess
from raftpi.health.problem_kinds import Kind, Level
from raftpi.status import ProblemStatus
from tests import ROOT
from tests.support.fake_feeds import make_status

RELEASED_NAMES = """
    backup_failed backup_old certificate_expiry certificate_invalid check_failed check_overdue
    comparison_failed comparison_old config_invalid crashes data_in_memory delivery_failed
    disk_damage disk_missing disk_read_only disk_slow disk_space disk_wear elections
    entries_invalid injected_faults job_failed job_overdue keys lag leader_unreached manual_action
    memory missed_change no_answer no_holder no_leader no_link no_standby no_vote no_writes
    quorum_at_risk recurring release_damaged replicas_differ rights several_clusters silent timing
    tokens unit_disabled
"""


def test_the_manual_has_each_kind_once_with_its_level():
    page = (ROOT / "docs/STATUS.md").read_text()
    table = page.partition("| id | level | meaning |")[2].partition("\n\n")[0]
    listed = [
        (name, level)
        for names, level in re.findall(r"(?m)^\| (`.*?`) \| (\w+) \|", table)
        for name in re.findall(r"`(\w+)`", names)
    ]
    assert sorted(listed) == sorted((kind.id(), kind.value.level.value) for kind in Kind)


def test_each_kind_is_named_like_its_id_and_no_released_one_is_gone():
    assert [kind.id() for kind in Kind] == [name.lower() for name in Kind.__members__]
    assert set(RELEASED_NAMES.split()) <= {kind.id() for kind in Kind}


def test_the_checks_in_the_table_are_those_of_doctor():
    assert {kind.value.doctor_check for kind in Kind} - {None} == {
        access.NAME,
        backups.NAME,
        cluster.IN_USE_NAME,
        disk.HEALTH_NAME,
        disk.SPACE_NAME,
        disk.SYNCS_NAME,
        hardware.POWER_NAME,
        restore.RESTORE_NAME,
        software.CONFIGURATION_NAME,
    }


def test_a_kind_of_a_later_release_is_an_ordinary_problem():
    later = ProblemStatus(id="fan_broken:pi2", reason="the fan stands still", remedy="replace it")
    health = assess([make_status(1), make_status(2, problems=(later,)), make_status(3)])
    (problem,) = health.problems
    assert (problem.id, problem.kind, problem.row.level) == (later.id, None, Level.PROBLEM)
    assert health.state == "needs_attention"
