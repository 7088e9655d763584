"""The checks of connections, Wi-Fi and the other members."""

import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from raftpi import __version__
from raftpi.config.file import check_text
from raftpi.doctor.finding import CheckResult, Severity
from raftpi.doctor.network import (
    ATTEMPT_COUNT,
    ClusterSurvey,
    ConnectResult,
    ask_members,
    check_host_names,
    check_wifi,
    endpoints_to_reach,
    interfaces_to,
    judge_peers,
    reach_all,
    wifi_interfaces,
    worst_delay_us,
)
from raftpi.status import NodeStatus, PeerStatus
from tests.support.ports import free_port
from tests.unit.doctor.configs import config_in, write_config
from tests.unit.doctor.fake_board import fake_board

# --- connections ----------------------------------------------------------------------------


@pytest.fixture
def listener() -> Iterator[int]:
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server.getsockname()[1]


def test_the_round_trips_of_an_open_port_are_measured(listener: int) -> None:
    endpoint = f"tcp://localhost:{listener}"
    reach = reach_all([endpoint])[endpoint]
    assert (reach.error, reach.address) == ("", "127.0.0.1")
    assert len(reach.round_trips_us) == ATTEMPT_COUNT


def test_a_closed_port_is_reported(listener: int) -> None:
    dead, alive = f"tcp://127.0.0.1:{free_port()}", f"tcp://127.0.0.1:{listener}"
    found = reach_all([dead, alive])
    assert found[dead].error == "connection refused"
    assert found[dead].is_refused
    assert found[alive].error == ""


def test_a_board_that_does_not_answer_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    def silence(self: socket.socket, where: Any) -> None:
        raise TimeoutError

    class Silent(socket.socket):
        connect = silence

    monkeypatch.setattr(socket, "socket", Silent)
    found = reach_all(["tcp://127.0.0.1:9"])["tcp://127.0.0.1:9"]
    assert (found.error, found.round_trips_us) == ("no answer in time", ())


# --- routes ---------------------------------------------------------------------------------

ASK_ROUTE = "ip -j route get "


def test_interfaces_are_found_by_the_routes(tmp_path: Path) -> None:
    commands = {
        f"{ASK_ROUTE}10.0.0.2": '[{"dst":"10.0.0.2","dev":"wlan0","flags":[]}]',
        f"{ASK_ROUTE}10.0.0.3": '[{"dst":"10.0.0.3","dev":"eth0"}]',
        f"{ASK_ROUTE}10.0.0.4": '[{"error":"unreachable"}]',
        f"{ASK_ROUTE}10.0.0.5": "nonsense",
    }
    board = fake_board(tmp_path, commands=commands)
    addresses = ["10.0.0.2", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5", "10.0.0.6"]
    assert interfaces_to(addresses, board) == {"wlan0", "eth0"}


# --- the other members' addresses -----------------------------------------------------------


def member_result(tmp_path: Path, errors: dict[str, str]) -> CheckResult:
    """Return the result for pi2; the keys of `errors` are the ends of its addresses."""
    config = config_in(tmp_path)
    reached = {
        endpoint: ConnectResult(
            endpoint=endpoint,
            error=(error := errors.get(endpoint[-4:], "")),
            address="127.0.0.1",
            is_refused=error == "connection refused",
            round_trips_us=() if error else (400, 1500),
        )
        for endpoint in endpoints_to_reach(config)
    }
    findings = judge_peers(config, reached, {})
    assert [finding.name for finding in findings] == ["reach pi2", "reach pi3"]
    assert findings[1].severity is Severity.OK
    return findings[0]


def test_the_peer_and_client_addresses_of_the_others_are_checked(tmp_path: Path) -> None:
    assert endpoints_to_reach(config_in(tmp_path)) == [
        *("tcp://127.0.0.1:7102", "tcp://127.0.0.1:7202"),
        *("tcp://127.0.0.1:7103", "tcp://127.0.0.1:7203"),
    ]


def test_a_member_that_answers_is_ok(tmp_path: Path) -> None:
    finding = member_result(tmp_path, {})
    assert (finding.severity, finding.text) == (Severity.OK, "answers; round trip up to 1.5 ms")


@pytest.mark.parametrize(
    ("errors", "remedy"),
    [
        ({"7102": "connection refused", "7202": "connection refused"}, "systemctl status"),
        ({"7102": "no answer in time", "7202": "no answer in time"}, "check power, cable"),
    ],
)
def test_a_member_that_does_not_answer_is_a_problem_with_a_remedy(
    tmp_path: Path, errors: dict[str, str], remedy: str
) -> None:
    finding = member_result(tmp_path, errors)
    assert finding.severity is Severity.PROBLEM
    assert remedy in finding.remedy
    assert all(error in finding.text for error in errors.values())


@pytest.mark.parametrize(
    ("hosts", "severity"),
    [
        # Debian and cloud-init write this line. The daemon listens on all addresses then.
        ("127.0.1.1 pi.lan", Severity.OK),
        ("", Severity.OK),
        ("127.0.0.7 pi.lan", Severity.PROBLEM),
    ],
)
def test_a_name_that_others_cannot_reach_is_a_problem(
    tmp_path: Path, hosts: str, severity: Severity
) -> None:
    text = write_config(tmp_path, security="insecure_network = true").read_text()
    for kind in (71, 72, 73):
        text = text.replace(f"127.0.0.1:{kind}01", f"pi.lan:{kind}01")
    text = text.replace("127.0.0.1", "10.0.0.2")
    board = fake_board(tmp_path, files={"etc/hosts": hosts})
    [finding] = check_host_names(check_text(text, "t"), board)
    assert finding.severity is severity
    assert ("/etc/hosts" in finding.remedy) is (severity is Severity.PROBLEM)


def test_addresses_need_no_names(tmp_path: Path) -> None:
    assert check_host_names(config_in(tmp_path), fake_board(tmp_path)) == []


# --- Wi-Fi ----------------------------------------------------------------------------------

IW = "iw dev wlan0 get power_save"
NM_NAME = "nmcli -g GENERAL.CONNECTION device show wlan0"
NM_SAVE = "nmcli -g 802-11-wireless.powersave connection show home"
FILES = {
    "sys/class/net/eth0/operstate": "up\n",
    "sys/class/net/wlan0/operstate": "up\n",
    "sys/class/net/wlan0/wireless/link": "",
}


def found(tmp_path: Path, commands: dict[str, str], used: str = "wlan0") -> CheckResult:
    findings = check_wifi(fake_board(tmp_path, files=FILES, commands=commands), frozenset({used}))
    assert len(findings) == 1
    return findings[0]


def test_a_board_without_wifi_is_ok(tmp_path: Path) -> None:
    board = fake_board(tmp_path, files={"sys/class/net/eth0/operstate": "up"})
    assert wifi_interfaces(board) == []
    assert check_wifi(board, frozenset())[0].severity is Severity.OK


def test_power_save_on_the_interface_to_other_members_is_a_problem(tmp_path: Path) -> None:
    finding = found(tmp_path, {IW: "Power save: on"})
    assert finding.severity is Severity.PROBLEM
    assert "iw dev wlan0 set power_save off" in finding.remedy


def test_power_save_on_another_interface_gets_advice(tmp_path: Path) -> None:
    assert found(tmp_path, {IW: "Power save: on"}, used="eth0").severity is Severity.ADVICE


def test_power_save_that_is_off_is_ok(tmp_path: Path) -> None:
    assert found(tmp_path, {IW: "Power save: off"}).severity is Severity.OK


@pytest.mark.parametrize(
    ("answer", "severity"),
    [
        ("2 (disable)", Severity.OK),
        ("2", Severity.OK),
        ("3", Severity.PROBLEM),
        ("0 (default)", Severity.UNKNOWN),
        ("1", Severity.UNKNOWN),
        ("", Severity.UNKNOWN),
    ],
)
def test_without_iw_network_manager_is_used(
    tmp_path: Path, answer: str, severity: Severity
) -> None:
    assert found(tmp_path, {NM_NAME: "home", NM_SAVE: answer}).severity is severity


def test_without_both_power_save_is_unknown(tmp_path: Path) -> None:
    finding = found(tmp_path, {})
    assert finding.severity is Severity.UNKNOWN
    assert "install iw" in finding.remedy


def test_an_interface_that_is_down_is_ok(tmp_path: Path) -> None:
    files = {
        "sys/class/net/wlan0/operstate": "down",
        "sys/class/net/wlan0/phy80211/name": "phy0",
    }
    board = fake_board(tmp_path, files=files, commands={IW: "Power save: on"})
    assert check_wifi(board, frozenset())[0].severity is Severity.OK


# --- the cluster ----------------------------------------------------------------------------


def status(node_id: int, **values: Any) -> NodeStatus:
    usual: dict[str, Any] = {
        **{"id": node_id, "name": f"pi{node_id}", "cluster_id": 1, "replica_id": node_id},
        **{"condition": "running", "role": "follower", "term": 3, "leader": 2, "voted_for": 0},
        **{"last_index": 1, "commit_index": 1, "applied_index": 1, "durable_index": 1},
        "version": __version__,
    }
    return NodeStatus(**{**usual, **values})


def test_without_a_readable_key_no_member_is_asked(tmp_path: Path) -> None:
    config = config_in(
        tmp_path, security=f'keys = "{tmp_path}/keys"\ntrusted = "{tmp_path}/trusted.toml"'
    )
    survey = ask_members(config, tmp_path / "raftpi.toml", fake_board(tmp_path / "root"))
    assert (survey.statuses, survey.may_ask_all) == ((), False)


def test_the_longest_delay_that_a_leader_reports_is_used() -> None:
    peers = tuple(
        PeerStatus(
            **{"id": i, "name": f"pi{i}", "replica_id": i, "voter": True, "heard_us_ago": 0},
            match_index=0,
            delay_us=delay_us,
        )
        for i, delay_us in ((1, 700), (3, -1))
    )
    assert worst_delay_us(ClusterSurvey(statuses=(status(1), status(2, peers=peers)))) == 700
    assert worst_delay_us(ClusterSurvey()) == 0
