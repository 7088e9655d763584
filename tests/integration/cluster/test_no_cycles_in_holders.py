"""Renewals and checks leave no reference cycles in the holder of a service, or in its standby."""

from contextlib import ExitStack

import pytest

from bench.wifi import CABLE, Network
from tests.integration.cluster.test_address_alone import BOARDS, SERVER, TTL_S, Boards
from tests.support.cycle_probe import CycleProbe, idle

pytestmark = [pytest.mark.root, pytest.mark.soak]


def test_holder_and_standby_leave_no_cycles(tmp_path, monkeypatch):
    with ExitStack() as stack:
        probe = stack.enter_context(CycleProbe())
        network = stack.enter_context(Network(dict.fromkeys(BOARDS, CABLE)))
        boards = Boards(tmp_path, network, stack, "wired")
        for name, value in probe.environment.items():
            monkeypatch.setenv(name, value)
        for board in (1, 2):
            boards.ip(board, f"address add {SERVER}/32 dev lo")
        boards.start_holder(1)
        boards.wait_for_owner(1)
        boards.add_standby(2)
        pids = {board: holder.pid for board, holder in boards.holders.items()}
        assert probe.cycles_left_by(lambda: idle(TTL_S / 2), pids) == {}
