"""The library and the command look at the nodes and change them, as the manual shows."""

import contextlib
import shutil
from collections.abc import Callable

import pytest

from raftpi.client import Client, Offline
from raftpi.errors import Refused
from tests.integration.compatibility.comparison import lost
from tests.integration.compatibility.outputs import outputs
from tests.integration.compatibility.records import recorded
from tests.integration.compatibility.user import PATIENCE_S, as_json, command, nodes, soon
from tests.integration.compatibility.versions import LAST

pytestmark = [pytest.mark.slow, pytest.mark.alone, pytest.mark.usefixtures("shared_cluster")]


def is_accepted(call: Callable[..., object], *arguments: object) -> bool:
    with contextlib.suppress(Refused):
        call(*arguments)
        return True
    return False


def standing(client: Client, node_id: int) -> list[str]:
    """Return what the leader calls a member; nothing if it is none."""
    leaders = [one for one in client.status() if one.role == "leader"]
    return [peer.standing for one in leaders for peer in one.peers if peer.id == node_id]


def lead(client: Client, name: str) -> None:
    soon(lambda: is_accepted(client.transfer, name), True)
    soon(lambda: [one.name for one in client.status() if one.role == "leader"], [name])


def test_members_their_logs_and_the_times_of_a_write_are_shown(client: Client) -> None:
    assert [(one.node_id, one.name, one.endpoint, one.status) for one in client.members()] == [
        (node["id"], node["name"], node["client"], node["status"]) for node in nodes()
    ]
    index = client.put("timeline", "1")
    soon(lambda: any(one.led for one in client.timeline(index)), True)
    held = client.held_log(nodes()[0]["client"], 1, index)
    assert held.entries[0][0] == held.first_index == 1
    assert held.cluster_id == client.status()[0].cluster_id
    assert (client.lock_pause_s(), client.end_lock_pause()) == (0, False)
    comparison = as_json("status", "--compare", code=None)["comparison"]
    assert sorted(comparison["nodes"]) == ["pi1", "pi2", "pi3"]
    assert comparison["key_count"] == len(client.list())


def test_a_transfer_may_follow_another_at_once(client: Client) -> None:
    for turn in range(20):
        client.transfer()
        client.transfer(1 + turn % 3)
        client.put("turn", str(turn))


def test_the_checks_of_a_board_pass() -> None:
    config = ("--config", nodes()[0]["config"])
    command("node", *config, "--check")
    command("ready", *config)
    command("member", "sync", "--dry-run", "--prune", *config)
    assert len(command("cluster", "logs", "1", "-n", "2").splitlines()) == 2


def test_faults_and_the_led_are_switched_on_and_off(client: Client) -> None:
    def shown() -> list[tuple[bool, bool]]:
        return [(bool(one.mischief), one.identify_us > 0) for one in client.status() if one.id == 3]

    client.chaos("pi3", blocked_in=[2], delay_ms=1, loss_percent=1, duration_ms=PATIENCE_S * 1000)
    client.identify("pi3", PATIENCE_S)
    soon(shown, [(True, True)])
    client.chaos(3, duration_ms=1)
    client.identify(3, 0)
    soon(shown, [(False, False)])


def test_a_crashed_node_is_removed_and_joins_again_step_by_step(client: Client) -> None:
    lead(client, "pi1")
    soon(lambda: client.refusal("pi1"), "")
    client.crash("pi3", down_ms=60_000)
    soon(lambda: isinstance(client.survey()[2], Offline), True)
    client.change_members("remove", 3)
    soon(lambda: standing(client, 3), [])
    command("cluster", "stop", "3")
    shutil.rmtree(nodes()[2]["data"])
    command("cluster", "start", "3")
    for verb, result in (("learn", "learner"), ("promote", "voter")):
        soon(lambda verb=verb: is_accepted(client.change_members, verb, "pi3"), True)
        soon(lambda: standing(client, 3), [result])


def test_commands_and_http_give_the_json_fields_of_the_release() -> None:
    assert "\n".join(lost(recorded(LAST, "outputs"), outputs(), is_live=True)) == ""
