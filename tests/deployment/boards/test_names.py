"""The boards know each other by names, and the name of an unplugged board vanishes."""

import pytest

from tests.deployment.boards.bench import layout, names, network
from tests.deployment.boards.board_cluster import BoardCluster
from tests.deployment.boards.clock import now_us
from tests.deployment.boards.test_cables import WRITES_AGAIN_LIMIT_MS, pull_and_plug

PULL_COUNT = 3
# Some seconds of writes. A resolver waits for five seconds if the name server is silent.
WRITE_COUNT = 400


@pytest.mark.root
@pytest.mark.boards
@pytest.mark.soak
def test_writes_continue_when_the_name_of_an_unplugged_board_vanishes(
    cluster: BoardCluster, leader: int
) -> None:
    config = cluster.board(leader).path("/etc/raftpi/raftpi.toml").read_text()
    assert f'peer = "tcp://{names.board_host(leader)}:7101"' in config
    gaps_ms = []
    with (
        names.only_from_server(),
        cluster.writing() as writing,
        cluster.strip() as strip,
    ):
        for _ in range(PULL_COUNT):
            gaps_ms.append(pull_and_plug(cluster, writing, strip, leader).writes_again_ms)
            leader = cluster.wait_until_healthy()
        follower = cluster.followers(leader)[0]
        pulled_us = now_us()
        network.pull(follower)
        writing.wait_for_progress(WRITE_COUNT)
        gap = writing.record().longest_gap(pulled_us, now_us())
        network.plug(follower)
    writing.assert_no_write_lost()
    assert gap is not None
    rows = [
        cluster.table.add(
            "leader and its name vanish: next confirmed write",
            gaps_ms,
            limit=WRITES_AGAIN_LIMIT_MS,
            judged_by="median",
        ),
        cluster.table.add(
            "  follower and its name vanish: longest gap",
            [gap.length_us / 1000],
            limit=WRITES_AGAIN_LIMIT_MS,
        ),
    ]
    assert [row.what for row in rows if not row.is_within_limit] == []


def query(name: str, kind: int) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return b"\x12\x34\x01\x00\x00\x01" + bytes(6) + labels + bytes([0, 0, kind, 0, 1])


def test_the_name_server_knows_the_boards_that_are_connected() -> None:
    def reply(name: str, kind: int = names.ADDRESS_RECORD) -> bytes | None:
        return names.reply_to(query(name, kind), lambda number: number == 1)

    found = reply("PI1.local")
    assert found is not None
    assert found.startswith(b"\x12\x34" + names.NO_ERROR)
    assert found.endswith(bytes(map(int, layout.board_address(1).split("."))))
    without_ipv6 = reply("pi1.local", kind=28)
    assert without_ipv6 is not None
    assert without_ipv6[6:8] == b"\0\0"
    assert reply("pi2.local") is None
    unknown = reply("example.org")
    assert unknown is not None
    assert unknown.startswith(b"\x12\x34" + names.NO_SUCH_NAME)
