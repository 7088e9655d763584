"""Too many, too slow and too large HTTP requests do not harm the cluster."""

import json
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection, HTTPResponse
from pathlib import Path

import pytest

from raftpi.formats.json_input import MAX_PART_COUNT
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.local_cluster.processes import HOST, is_answering
from raftpi.web.server import ADDRESS_CONNECTION_COUNT
from tests.integration.cluster.waiting import wait_until_whole
from tests.integration.cluster.workload import Workload
from tests.support.ports import free_port
from tests.support.waiting import wait_until

FLOOD_COUNT = 10_000
# The connections that one address may have, plus those of the gateway itself.
MOST_OPEN_COUNT = ADDRESS_CONNECTION_COUNT + 64
ELSEWHERE = "127.0.0.2"
UPLOAD_COUNT = 60
# Measured: 45 MB. Without a limit, it was 100 MB, and 1,300 MB with JSON of many small objects.
MOST_BODIES_BYTES = 80_000_000
PATIENCE_S = 30.0
# Opens connections that send half a request and stay open. Prints a line when all are open.
FLOOD = """
import resource, socket, sys
host, port, count = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
_, most = resource.getrlimit(resource.RLIMIT_NOFILE)
resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
held = []
for _ in range(count):
    one = socket.create_connection((host, port), timeout=60)
    try:
        one.sendall(b"GET / HTTP/1.1\\r\\nHost: ")
    except OSError:
        pass  # closed already
    held.append(one)
print(len(held), flush=True)
sys.stdin.read()
"""


class Gateway:
    """The process of a gateway beside the first node of a cluster."""

    def __init__(self, cluster: LocalCluster, log: Path) -> None:
        self.port = free_port()
        words = ["raftpi", "web", "--config", cluster.nodes[0].config]
        words += ["--listen", f"{HOST}:{self.port}"]
        with log.open("wb") as said:
            self.process = subprocess.Popen(
                [sys.executable, "-m", *words], stdout=said, stderr=said, stdin=subprocess.DEVNULL
            )
        wait_until(lambda: is_answering(self.port), "the gateway listens", PATIENCE_S)

    def ask(
        self, path: str, method: str = "GET", body: object = None, **headers: str
    ) -> tuple[int, bytes]:
        """Send a request from another address than the slow connections."""
        connection = HTTPConnection(
            HOST, self.port, timeout=PATIENCE_S, source_address=(ELSEWHERE, 0)
        )
        try:
            connection.request(method, path, body, headers)  # type: ignore[arg-type]  # anything
            answer: HTTPResponse = connection.getresponse()
            return answer.status, answer.read()
        finally:
            connection.close()

    def open_count(self) -> int:
        """Return how many files and sockets the gateway has open."""
        return len(list(Path(f"/proc/{self.process.pid}/fd").iterdir()))

    def resident_bytes(self) -> int:
        """Return the highest memory usage of the gateway so far (proc(5))."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        fields = dict(line.split(":", 1) for line in status.splitlines())
        return int(fields["VmHWM"].split()[0]) * 1024


@pytest.fixture
def gateway(three: LocalCluster, tmp_path: Path) -> Iterator[Gateway]:
    gateway = Gateway(three, tmp_path / "gateway.log")
    yield gateway
    gateway.process.terminate()
    assert gateway.process.wait(PATIENCE_S) == 0, (tmp_path / "gateway.log").read_text()


@pytest.mark.slow
@pytest.mark.alone  # a daemon that stalls for 150 ms causes an election
def test_ten_thousand_slow_connections_do_not_block_other_clients(
    three: LocalCluster, gateway: Gateway
) -> None:
    leader = wait_until_whole(three)
    term = three.statuses()[0].term
    words = [sys.executable, "-c", FLOOD, HOST, str(gateway.port), str(FLOOD_COUNT)]
    with Workload([node.client for node in three.nodes], 2, seed=1) as workload:
        flood = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        try:
            assert gateway.ask("/client/status")[0] == 200
            assert flood.stdout is not None
            assert int(flood.stdout.readline()) == FLOOD_COUNT
            assert gateway.open_count() < MOST_OPEN_COUNT
            workload.wait_for_progress(200, PATIENCE_S)
            assert gateway.ask("/client/status")[0] == 200
        finally:
            flood.communicate("")
    status = json.loads(gateway.ask("/client/leader")[1])
    assert (status["leader"], status["term"]) == (leader, term)


@pytest.mark.slow
def test_a_request_of_a_hundred_megabytes_is_refused_and_not_stored(gateway: Gateway) -> None:
    before_bytes = gateway.resident_bytes()
    size = 100_000_000
    try:
        status, _ = gateway.ask("/client/submit", "POST", bytes(size))
        assert status == 413
    except ConnectionError:
        pass  # the gateway did not listen to the end
    parts = (bytes(100_000) for _ in range(size // 100_000))
    try:
        status, _ = gateway.ask("/client/submit", "POST", parts)
        assert status == 413
    except ConnectionError:
        pass
    assert gateway.resident_bytes() - before_bytes < size / 5
    assert gateway.ask("/client/status")[0] == 200


@pytest.mark.soak
def test_sixty_uploads_at_the_same_time_need_little_memory(gateway: Gateway) -> None:
    before_bytes = gateway.resident_bytes()
    value = bytes(1_000_000)
    # Each object in the list needs some twenty times the memory of its text.
    junk = b'{"command": "SET a 1", "x": [%s 0]}' % (b"{}, " * (MAX_PART_COUNT // 2 - 10))

    def upload(number: int) -> int:
        if number % 10 == 0:
            return gateway.ask("/client/submit", "POST", junk)[0]
        return gateway.ask(f"/v1/kv/upload/{number}", "PUT", value)[0]

    with ThreadPoolExecutor(UPLOAD_COUNT) as threads:
        statuses = list(threads.map(upload, range(UPLOAD_COUNT)))
    assert 200 in statuses
    # On a slow machine, some may have to be sent again.
    for number, status in enumerate(statuses):
        assert status in (400 if number % 10 == 0 else 200, 503, 504)
    assert gateway.resident_bytes() - before_bytes < MOST_BODIES_BYTES


def test_pages_of_other_sites_change_nothing(gateway: Gateway) -> None:
    body = json.dumps({"command": "SET stolen yes"})
    for headers in ({"Origin": "http://evil.example"}, {"Host": f"evil.example:{gateway.port}"}):
        assert gateway.ask("/client/submit", "POST", body, **headers)[0] in (403, 421)
        assert gateway.ask("/client/status", **headers)[0] in (403, 421)
    assert gateway.ask("/client/read/stolen")[0] == 404
