"""`raftpi doctor` shows the health of the cluster, and each problem once."""

from dataclasses import replace

import pytest

from raftpi.doctor.cluster import judge_cluster
from raftpi.doctor.finding import Severity, problem, unknown
from raftpi.doctor.network import ClusterSurvey
from raftpi.health.cluster_health import assess
from raftpi.status import Offline
from tests.support.fake_feeds import make_status as status
from tests.unit.doctor.configs import config_in

CUT_OFF = status(1, role="follower", leader=0, quorum_silence_us=60_000_000)


@pytest.fixture
def judge(tmp_path):
    """Return a function that gives the results on pi1 if only these nodes answer."""

    def results(*statuses, shown=(), **values):
        missing = {1, 2, 3} - {one.id for one in statuses}
        offline = tuple(Offline(id=i, name=f"pi{i}", endpoint="") for i in missing)
        survey = ClusterSurvey(statuses=statuses, offline=offline, **values)
        return judge_cluster(config_in(tmp_path), survey, shown)

    return results


def test_a_healthy_cluster_is_ok(judge):
    [result] = judge(status(1), status(2), status(3))
    assert result.severity is Severity.OK
    assert result.text == "healthy: 3 of 3 members answer, the leader is pi1"


@pytest.mark.parametrize(
    ("statuses", "text"),
    [
        ((), "no node answers"),
        ((status(2, role="leader"), status(3)), "the daemon of this board (pi1)"),
        ((status(1), status(2)), "pi3 does not answer"),
        ((status(1), status(2), status(3, leader=0)), "pi3 does not hear the leader"),
        ((status(1), status(2, needs_person="disk full"), status(3)), "pi2 needs manual action"),
        ((status(1), status(2), status(3, cluster_id=2)), "2 separate clusters"),
    ],
)
def test_one_fault_is_one_problem(judge, statuses, text):
    [result] = judge(*statuses)
    assert (result.name, result.severity) == ("cluster", Severity.PROBLEM)
    assert text in result.text


def test_replicas_that_differ_are_a_problem(judge):
    report = replace(status(1).report, compared_us_ago=0, differing=(f"{103:016x}",))
    statuses = [status(1, report=report), status(2), status(3)]
    [found] = assess(statuses).problems
    assert judge(*statuses) == [problem("cluster", found.reason, found.remedy)]


def test_elections_and_versions_are_advice_and_come_after_problems(judge):
    statuses = [status(i, recent_failover_count=9, version="9.9") for i in (1, 2, 3)]
    elections, versions = judge(*statuses)
    assert elections.severity is versions.severity is Severity.ADVICE
    assert "some run raftpi 9.9" in versions.text
    results = judge(status(1), status(2, in_doubt=True), status(3, data_in_memory=True))
    assert [(one.name, one.severity) for one in results] == [
        ("cluster", Severity.PROBLEM),
        ("cluster, also", Severity.ADVICE),
    ]


def test_versions_are_sorted_by_their_numbers(judge):
    *_, versions = judge(status(1), status(2, version="9.10.0"), status(3, version="9.9.0"))
    assert "some run raftpi 9.9.0, 9.10.0" in versions.text


def test_only_what_another_check_has_reported_is_left_out(judge):
    own, other = status(1, data_in_memory=True), status(2, data_in_memory=True)
    shown = [problem("card, health", "in memory", "move it")]
    [result] = judge(own, status(2), status(3), shown=shown)
    assert (result.text, result.remedy) == ("needs attention", "see `card, health`")
    [result] = judge(own, other, status(3), shown=shown)
    assert "pi2 is in memory" in result.text
    [result] = judge(own, status(2), status(3), shown=[unknown("card, health", "no permission")])
    assert "pi1 is in memory" in result.text


@pytest.mark.parametrize("may_ask_all", [True, False])
def test_a_board_that_is_cut_off_advises_no_start_and_no_recovery(judge, may_ask_all):
    results = judge(CUT_OFF, may_ask_all=may_ask_all)
    assert results[0].severity is Severity.PROBLEM
    assert not any(word in one.remedy for one in results for word in ("start", "recover"))


@pytest.mark.parametrize("own", [status(1), status(1, role="follower", leader=2)])
def test_without_a_key_silent_members_are_no_problem(judge, own):
    [result] = judge(own, may_ask_all=False)
    assert result.severity is Severity.UNKNOWN
    assert "the others cannot be asked without a client key" in result.text
    assert "manual action" in judge(replace(own, needs_person="x"), may_ask_all=False)[0].text
    [result] = judge(error="you have no key", may_ask_all=False)
    assert result.severity == Severity.UNKNOWN
    assert result.remedy == "run this with sudo, or name a key in RAFTPI_KEY"


def test_few_voters_are_advice_after_the_healthy_result(judge):
    first, second = judge(*(status(n, voter_count=2) for n in (1, 2, 3)))
    assert (first.name, first.severity) == ("cluster", Severity.OK)
    assert (second.name, second.severity) == ("cluster, also", Severity.ADVICE)
    assert second.text.startswith("With two voters")
