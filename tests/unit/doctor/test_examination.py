"""All checks together, and the choice of a timing profile."""

from dataclasses import replace
from pathlib import Path

import pytest

from raftpi.doctor import examination
from raftpi.doctor.disk import Latencies
from raftpi.doctor.examination import (
    Measured,
    compare_timings,
    examine,
    fitting,
    judge_timing,
    misfit,
    problem_count,
)
from raftpi.doctor.finding import Severity
from raftpi.doctor.network import ClusterSurvey, ConnectResult
from raftpi.raft.configuration import PROFILES
from tests.support.stand_in import status_of
from tests.unit.daemon.test_main import config as config_with
from tests.unit.doctor.configs import write_config
from tests.unit.doctor.fake_board import fake_board

# --- all checks -----------------------------------------------------------------------------

ALWAYS = [
    *("configuration", "Python", "processor", "clock", "Wi-Fi power save", "power supply"),
    *("watchdog", "journal", "GPIO"),
]


def test_without_a_configuration_only_the_board_is_checked(tmp_path: Path) -> None:
    findings = examine(tmp_path / "nowhere.toml", fake_board(tmp_path, modules=("zmq", "msgpack")))
    assert [finding.name for finding in findings] == ALWAYS
    assert problem_count(findings) == 1
    assert findings[0].severity is Severity.PROBLEM


def test_all_checks_run_and_wifi_changes_the_recommended_timing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def reach_all(endpoints: list[str], _hints: object) -> dict[str, ConnectResult]:
        return {
            endpoint: ConnectResult(endpoint=endpoint, address="10.0.0.2", round_trips_us=(2000,))
            for endpoint in endpoints
        }

    monkeypatch.setattr(examination, "reach_all", reach_all)
    monkeypatch.setattr(examination, "ask_members", lambda *_: ClusterSurvey(error="nobody"))
    board = fake_board(
        tmp_path / "root",
        files={
            "sys/class/net/wlan0/operstate": "up",
            "sys/class/net/wlan0/wireless/x": "",
        },
        commands={
            "ip -j route get 10.0.0.2": '[{"dev": "wlan0"}]',
            "iw dev wlan0 get power_save": "Power save: on",
        },
        modules=("zmq", "msgpack"),
    )
    findings = {finding.name: finding for finding in examine(write_config(tmp_path), board)}
    assert {*ALWAYS, "card, syncs", "card, space", "card, health", "keys, own"} < set(findings)
    assert {"reach pi2", "reach pi3", "cluster", "timing"} < set(findings)
    assert findings["Wi-Fi power save"].severity is Severity.PROBLEM
    assert findings["timing"].severity is Severity.ADVICE
    assert '"wifi" fits' in findings["timing"].text
    assert problem_count(list(findings.values())) == 2


# --- timing ---------------------------------------------------------------------------------


def measured(
    sync_ms: float | None = 8,
    round_trip_ms: float = 1,
    processor_ms: float = 5,
    over_wifi: bool = False,
) -> Measured:
    return Measured(
        syncs=None if sync_ms is None else Latencies(sorted_us=(int(sync_ms * 1000),)),
        round_trip_us=int(round_trip_ms * 1000),
        processor_us=int(processor_ms * 1000),
        over_wifi=over_wifi,
    )


@pytest.mark.parametrize(
    ("what", "best"),
    [
        (measured(), "wired"),
        (measured(sync_ms=70), "wired"),
        (measured(sync_ms=80), "wifi"),
        (measured(sync_ms=900), "slow"),
        (measured(sync_ms=1600), ""),
        (measured(round_trip_ms=51), "wifi"),
        (measured(round_trip_ms=251), "slow"),
        (measured(round_trip_ms=501), ""),
        (measured(over_wifi=True), "wifi"),
        (measured(processor_ms=100), "slow"),
        (measured(sync_ms=None), "wired"),
    ],
)
def test_the_fastest_timing_that_fits_is_recommended(what: Measured, best: str) -> None:
    assert fitting(what) == best


def test_a_single_slow_sync_does_not_change_the_timing() -> None:
    syncs = Latencies(sorted_us=(8000,) * 59 + (400_000,))
    assert fitting(replace(measured(), syncs=syncs)) == "wired"
    assert fitting(replace(measured(), syncs=Latencies(sorted_us=(80_000,) * 7))) == "wifi"


def test_the_reason_for_a_slower_timing_is_given() -> None:
    wired = PROFILES["wired"]
    assert "an election takes 161 ms" in misfit(wired, measured(sync_ms=80))
    assert "heartbeat interval of 50 ms" in misfit(wired, measured(round_trip_ms=60))
    assert "Wi-Fi" in misfit(wired, measured(over_wifi=True))
    assert misfit(wired, measured()) == ""


def test_a_timing_that_fits_is_ok() -> None:
    finding = judge_timing("wired", "", measured())
    assert finding.severity is Severity.OK
    assert finding.text == '"wired" fits (sync p90 8 ms, round trip 1 ms)'


def test_a_timing_that_is_too_fast_gets_advice() -> None:
    finding = judge_timing("wired", "", measured(over_wifi=True))
    assert finding.severity is Severity.ADVICE
    assert 'timing = "wifi"' in finding.remedy


def test_a_timing_that_is_slower_than_needed_is_ok() -> None:
    finding = judge_timing("slow", "", measured())
    assert finding.severity is Severity.OK
    assert '"wired" would also fit' in finding.text


def test_the_timing_of_the_running_cluster_is_evaluated() -> None:
    assert judge_timing("slow", "wired", measured(over_wifi=True)).severity is Severity.ADVICE
    assert judge_timing("wired", "slow", measured(over_wifi=True)).severity is Severity.OK
    assert '"custom"' in judge_timing("wired", "custom", measured()).text


def test_a_disk_that_is_too_slow_for_every_timing_is_a_problem() -> None:
    finding = judge_timing("slow", "", measured(sync_ms=5000))
    assert finding.severity is Severity.PROBLEM


def test_without_measurements_the_timing_is_unknown() -> None:
    finding = judge_timing("wired", "", measured(sync_ms=None, round_trip_ms=0))
    assert finding.severity is Severity.UNKNOWN


def test_timings_that_differ_and_a_missing_restart_get_advice() -> None:
    wired, wifi = status_of(1, timing="wired"), status_of(2, timing="wifi")
    differ, restart = compare_timings(config_with('timing = "wifi"'), [wifi, wired])
    assert '"wired" on pi1; "wifi" on pi2' in differ.text
    assert restart.remedy == "sudo systemctl restart raftpi"
    [fixed] = compare_timings(config_with('timing = "wifi"\nlease_reads = true'), [wired])
    assert fixed.remedy.endswith('cannot change: set timing = "wired"')
    assert compare_timings(config_with(), [replace(wired, timing="wifi"), wifi]) == []
