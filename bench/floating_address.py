"""How soon an address answers on another board, with raftpi and with keepalived (root).

    python -m bench.floating_address [--rounds 5] [--tries 20] [SETUP ...]

It needs the program keepalived in PATH, and prints the figures for docs/PERFORMANCE.md.
"""

import argparse
import os
import random
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from bench.wifi import CABLE, Link, Network, address
from raftpi.client import Client
from raftpi.errors import RaftpiError
from tests.integration.cluster.guarded import GuardedCluster
from tests.integration.cluster.slow_processor import SlowProcessor
from tests.integration.zero.cluster import BOARDS, COMPUTER, CORE_SHARES, LINKS, PERIOD_US
from tests.support.waiting import wait_until

ADDRESS = address(50)
SETUPS = ("keepalived", "wired", "wifi", "wired-slow", "wifi-slow")
TTLS_S = {"wired": 5, "wifi": 15, "keepalived": 5}
# The link keeps its carrier, so the board is not told.
SILENT = Link(delay_s=0, mbit_per_s=1000, loss=1)
LIMIT_S = 180
KEEPALIVED = f"""vrrp_instance one {{
    interface eth0
    virtual_router_id 1
    nopreempt
    virtual_ipaddress {{
        {ADDRESS}
    }}
}}
"""


class Boards(GuardedCluster):
    """Three daemons, and beside each the program that holds the address."""

    def __init__(self, setup: str, stack: ExitStack) -> None:
        self.kind, _, slow = setup.partition("-")
        self.links = LINKS if self.kind == "wifi" else dict.fromkeys(LINKS, CABLE)
        self.network = stack.enter_context(Network(self.links))
        super().__init__(Path(stack.enter_context(tempfile.TemporaryDirectory())))
        self._stack, self.holders, self._processors = stack, {}, {}
        for board in BOARDS:
            name, share = f"raftpi-address-{os.getpid()}-{board}", CORE_SHARES[board] if slow else 1
            self._processors[board] = stack.enter_context(
                closing(SlowProcessor(name, share, PERIOD_US))
            )
        stack.callback(self.stop)
        self.start()
        for board in BOARDS:
            self._processors[board].take(self._processes[board].pid)
            shutil.copy(self.key_file("anna"), self.home(board) / "client.key")
            self.start_holder(board)
        stack.enter_context(self.network.inside(COMPUTER))
        self.client = stack.enter_context(Client(key=self.key_file("anna"), timeout_s=20))

    def endpoint(self, node_id: int, kind: str) -> str:
        return super().endpoint(node_id, kind).replace("127.0.0.1", address(node_id))

    def command(self, node_id: int) -> list[str]:
        return [*self.network.prefix(node_id), *super().command(node_id)]

    def _config(self, node_id: int) -> str:
        return super()._config(node_id) + '[cluster]\ntiming = "wifi"\n' * (self.kind == "wifi")

    def start_holder(self, board: int) -> None:
        home = self.home(board)
        if self.kind == "keepalived":
            (home / "vrrp").write_text(KEEPALIVED)
            words = ["keepalived", "-nPG", f"-f{home}/vrrp", f"-p{home}/pid", f"-r{home}/vrrp.pid"]
        else:
            (home / "one-board.toml").write_text(f'a = {{unit = false, address = "{ADDRESS}"}}')
            words = [sys.executable, "-m", "raftpi", "one-board", "run", "a"]
            words.append(f"--config={home}/raftpi.toml")
        process = subprocess.Popen([*self.network.prefix(board), *words], stderr=subprocess.DEVNULL)
        self.holders[board] = self._stack.enter_context(process)
        self._stack.callback(process.terminate)
        self._processors[board].take(process.pid)

    def owners(self) -> list[int]:
        """Return the boards that have the address."""
        tables = {n: Path(f"/proc/{one.pid}/net/fib_trie") for n, one in self._processes.items()}
        return [board for board, table in tables.items() if f" {ADDRESS}\n" in table.read_text()]

    def settle(self, *, holder_leads: bool) -> tuple[int, int]:
        """Wait for two standbys, and return the holder and the leader."""
        found = []

        def is_settled() -> bool:
            for board in BOARDS:
                self.network.set_link(board, self.links[board])
                if self.holders[board].poll() is not None:
                    self.start_holder(board)
            with suppress(RaftpiError, ValueError):
                (holder,) = self.owners()
                found[:] = holder, holder if holder_leads else holder % 3 + 1
                self.client.transfer(found[1])
                time.sleep(TTLS_S[self.kind] / 3 * (1 + random.random()))
                has_standbys = all(one.waiting_count == 2 for one in self.client.locks())
                return has_standbys and self.owners() == [holder] and answers()
            return False

        wait_until(is_settled, "one holder and two standbys", LIMIT_S, poll_s=1)
        return found[0], found[1]


def answers() -> bool:
    """Return whether a kernel answers at the address."""
    try:
        socket.create_connection((ADDRESS, 9), timeout=0.1).close()
    except OSError as error:
        return isinstance(error, ConnectionRefusedError)
    return True


def failover(boards: Boards, *, is_clean: bool) -> tuple[float, int]:
    """Return the seconds until another board answers, and how many have the address then."""
    holder, _ = boards.settle(holder_leads=True)
    if is_clean:
        boards.holders[holder].terminate()
    else:
        boards.network.set_link(holder, SILENT)
    took_s = wait_until(
        lambda: set(boards.owners()) - {holder} and answers(), "it answers", LIMIT_S, 0.02
    )
    return took_s, len(boards.owners())


def lose_leader(boards: Boards) -> tuple[bool, bool]:
    """Return whether the address has moved, and whether it was missing for a moment."""
    holder, leader = boards.settle(holder_leads=False)
    boards.network.set_link(leader, SILENT)
    has_gap = False
    for _ in range(TTLS_S[boards.kind] * 20):
        time.sleep(0.05)
        has_gap |= boards.owners() != [holder]
    return boards.owners() != [holder], has_gap


def measure(setup: str, arguments: argparse.Namespace) -> None:
    with ExitStack() as stack:
        boards = Boards(setup, stack)
        for what in ("holder silent", "clean stop"):
            rounds = [
                failover(boards, is_clean=what == "clean stop") for _ in range(arguments.rounds)
            ]
            times_s, counts = zip(*rounds, strict=True)
            spread = f"{statistics.median(times_s):.2f} s (at most {max(times_s):.2f})"
            print(f"{setup}, {what}: {spread}; on {max(counts)} boards at once", flush=True)
        if setup == "keepalived":
            return
        moves, gaps = zip(*(lose_leader(boards) for _ in range(arguments.tries)), strict=True)
        print(f"{setup}, leader silent: {sum(moves)} moves, {sum(gaps)} gaps")
        standby = boards.holders[boards.settle(holder_leads=False)[1]].pid
        time.sleep(2 * TTLS_S[boards.kind])  # for the end of old leases
        before = boards.client.put("mark", "")
        time.sleep(2 * TTLS_S[boards.kind])
        count = boards.client.put("mark", "") - before - 1
        size = Path(f"/proc/{standby}/smaps_rollup").read_text().partition("Pss:")[2].split()[0]
        print(f"{setup}, idle: {count} writes, {int(size) * 1024 / 1e6:.0f} MB", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("setups", nargs="*", default=SETUPS, help=", ".join(SETUPS))
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--tries", type=int, default=20)
    arguments = parser.parse_args()
    for setup in arguments.setups:
        # The threads of libzmq stay in the network namespace in which they began.
        with ProcessPoolExecutor(1) as process:
            process.submit(measure, setup, arguments).result()


if __name__ == "__main__":
    main()
