"""An address alone, with three real daemons and holders in network namespaces."""

import json
import shutil
import signal
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from bench.wifi import CABLE, Network, address
from tests.integration.cluster.guarded import GuardedCluster
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.slow]

BOARDS = (1, 2, 3)
PRINTER = 4
ADDRESS = address(50)
TTL_S = 5
LIMIT_S = 60
# The check passes on the boards that have this address.
SERVER = "127.0.0.53"
ENTRY = f"""[dns]
unit = false
address = "{ADDRESS}"
check = "grep -q {SERVER} /proc/net/fib_trie"
"""


class Boards(GuardedCluster):
    def __init__(self, directory, network, stack, timing):
        super().__init__(directory, timing=timing)
        self.network = network
        self.holders = {}
        self._stack = stack
        stack.callback(self.stop)
        self.start()

    def endpoint(self, node_id, kind):
        return super().endpoint(node_id, kind).replace("127.0.0.1", address(node_id))

    def command(self, node_id):
        return [*self.network.prefix(node_id), *super().command(node_id)]

    def ip(self, host, words):
        return subprocess.check_output([*self.network.prefix(host), "ip", *words.split()])

    def start_holder(self, board):
        home = self.home(board)
        shutil.copy(self.key_file("anna"), home / "client.key")
        (home / "one-board.toml").write_text(ENTRY)
        words = [sys.executable, "-m", "raftpi", "one-board", "run", "dns"]
        words.append(f"--config={home}/raftpi.toml")
        with (home / "holder.log").open("wb") as log:
            holder = subprocess.Popen([*self.network.prefix(board), *words], stderr=log, stdout=log)
        self.holders[board] = self._stack.enter_context(holder)
        self._stack.callback(holder.kill)

    def holder_log(self, board):
        return (self.home(board) / "holder.log").read_text()

    def has_address(self, board):
        table = Path(f"/proc/{self._processes[board].pid}/net/fib_trie")
        return f" {ADDRESS}\n" in table.read_text()

    def owner(self):
        owners = [board for board in BOARDS if self.has_address(board)]
        # It may have moved between two looks, so the first board is asked again.
        assert len(owners) <= 1 or not self.has_address(owners[0]), f"{owners} have the address"
        return owners[-1] if owners else None

    def wait_for(self, condition, what):
        """Wait, and check all the time that no two boards have the address."""

        def is_true():
            self.owner()
            return condition()

        wait_until(is_true, what, LIMIT_S, poll_s=0.02)

    def wait_for_owner(self, board):
        self.wait_for(lambda: self.owner() == board, f"pi{board} has the address")

    def add_standby(self, board):
        self.start_holder(board)
        self.wait_for(lambda: "waits for its turn" in self.holder_log(board), "a standby")

    def lifetime_s(self, board):
        [interface] = json.loads(self.ip(board, "-4 -json address show dev eth0"))
        [found] = [info for info in interface["addr_info"] if info["local"] == ADDRESS]
        return found["valid_life_time"]


@pytest.fixture
def boards(tmp_path, timing):
    with ExitStack() as stack:
        network = stack.enter_context(Network(dict.fromkeys((*BOARDS, PRINTER), CABLE)))
        yield Boards(tmp_path, network, stack, timing)


@pytest.mark.parametrize("timing", ["wired"])  # for the shortest time to live
def test_an_address_moves_and_is_never_on_two_boards(boards):
    """One test has all steps, because each needs the daemons and the holders of the one before."""
    for board in (1, 2):
        boards.ip(board, f"address add {SERVER}/32 dev lo")
    boards.start_holder(3)  # it is the first to ask, but its check fails

    # Another device has the address. That is reported, and the address is taken all the same.
    boards.ip(PRINTER, f"address add {ADDRESS}/32 dev eth0")
    boards.start_holder(1)
    boards.wait_for_owner(1)
    assert boards.lifetime_s(1) < TTL_S
    boards.wait_for(lambda: "02:00:00:00:00:04" in boards.holder_log(1), "the printer is named")
    boards.ip(PRINTER, f"address delete {ADDRESS}/32 dev eth0")

    # A holder that is paused or killed removes nothing, so the kernel must do it in time.
    boards.add_standby(2)
    boards.holders[1].send_signal(signal.SIGSTOP)
    boards.wait_for_owner(2)
    assert boards.holders[1].wait(TTL_S) == -signal.SIGKILL
    boards.add_standby(1)
    boards.holders[2].kill()
    boards.wait_for_owner(1)

    # At a clean stop, the address is gone when the holder has ended.
    boards.add_standby(2)
    boards.holders[1].terminate()
    boards.wait_for(lambda: boards.holders[1].poll() is not None, "the holder ends")
    assert boards.holders[1].returncode == 0
    assert not boards.has_address(1)
    boards.wait_for_owner(2)
    for board in (1, 2):
        assert "02:00:00:00:00:" not in boards.holder_log(board), "a failover is no conflict"

    # The third board has never asked for the lock. It does so once its check passes.
    boards.holders[2].terminate()
    boards.wait_for_owner(None)
    assert "the check ended with exit code 1" in boards.holder_log(3)
    assert "waits for its turn" not in boards.holder_log(3)
    assert "runs here" not in boards.holder_log(3)
    boards.ip(3, f"address add {SERVER}/32 dev lo")
    boards.wait_for_owner(3)


@pytest.mark.parametrize("timing", ["wifi"])  # so that no stall of a busy machine ends a lock
def test_the_owner_moves_stops_and_starts_it(boards):
    def raftpi(*words):
        command = [sys.executable, "-m", "raftpi", *words, f"--config={boards.home(3)}/raftpi.toml"]
        done = subprocess.run(
            [*boards.network.prefix(3), *command], capture_output=True, text=True, check=False
        )
        return done.returncode, done.stdout + done.stderr

    for board in BOARDS:
        boards.ip(board, f"address add {SERVER}/32 dev lo")
    boards.start_holder(1)
    boards.wait_for_owner(1)
    boards.add_standby(2)
    boards.add_standby(3)

    code, said = raftpi("one-board", "move", "dns", "pi3")
    assert (code, said.partition(".")[0]) == (0, "pi3 now holds the lock of dns")
    assert boards.owner() == 3
    assert "runs here" not in boards.holder_log(2), "it was first in the queue"

    assert raftpi("one-board", "stop", "dns")[0] == 0
    assert boards.owner() is None
    assert "dns is stopped by the owner" in raftpi("status")[1]
    assert "dns is stopped by the owner" in raftpi("status", "--check")[1]
    assert '"stopped": ["dns"]' in raftpi("status", "--json")[1]

    code, said = raftpi("one-board", "start", "dns")
    assert (code, said.partition(".")[0]) == (0, f"pi{boards.owner()} now holds the lock of dns")
    assert '"stopped": []' in raftpi("status", "--json")[1]
