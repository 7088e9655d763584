"""Gateways beside real daemons: the README's examples, openapi.json and memory."""

import json
import os
import re
import shlex
import subprocess
import sys
import threading
import urllib.request
from collections.abc import Iterator, Mapping
from pathlib import Path
from urllib.error import HTTPError

import pytest

from raftpi.local_cluster.cluster import LocalCluster, spawn_gateways, wait_for_gateways
from tests.integration.cluster.waiting import wait_until_online
from tests.support.programs import need
from tests.support.waiting import wait_until

# What a gateway may need beyond Python with its libraries, whose size depends on the build.
# Measured: 8 MB beyond 33 with Python 3.11, and 9 MB beyond 39 with 3.14.
OWN_BYTES = 11_500_000
LIBRARIES = "import msgpack, prometheus_client, starlette.applications, uvicorn, zmq.asyncio"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    made = LocalCluster.create(tmp_path_factory.mktemp("gateways") / "c", web=True)
    try:
        made.start()
        assert wait_for_gateways(made.directory, spawn_gateways(made.directory)) == ()
        for node in made.nodes:
            wait_until_online(node.http)
        yield made
    finally:
        made.clean()


def curl(command: str, url: str) -> str:
    """Run a command of the README with another address, and return its output."""
    words = shlex.split(command.replace("http://127.0.0.1:8001", url))
    need("curl")
    return subprocess.run(words, capture_output=True, text=True, check=True, timeout=30).stdout


def ask(
    url: str, method: str = "GET", body: bytes | None = None, **headers: str
) -> tuple[int, Mapping[str, str], bytes]:
    named = {name.replace("_", "-"): text for name, text in headers.items()}
    request = urllib.request.Request(url, body, named, method=method)
    try:
        with urllib.request.urlopen(request, timeout=30) as answer:
            return answer.status, answer.headers, answer.read()
    except HTTPError as error:
        with error:
            return error.code, error.headers, error.read()


def test_the_curl_examples_work_with_every_node(cluster: LocalCluster) -> None:
    leaders = set()
    for node in cluster.nodes:
        assert node.http is not None
        said = curl(
            "curl -X POST http://127.0.0.1:8001/client/submit -H 'Content-Type: application/json' "
            """-d '{"command": "SET mykey myvalue"}'""",
            node.http,
        )
        written = json.loads(said)
        assert (written["outcome"], written["voters"]) == ("committed", 3)
        assert written["acks"] >= 2
        entry = json.loads(curl("curl http://127.0.0.1:8001/client/read/mykey", node.http))
        assert entry == {"key": "mykey", "value": "myvalue", "revision": written["revision"]}
        status = json.loads(curl("curl http://127.0.0.1:8001/client/status", node.http))
        assert (status["id"], status["online"], len(status["nodes"])) == (node.id, True, 3)
        leader = json.loads(curl("curl http://127.0.0.1:8001/client/leader", node.http))
        assert leader["url"] == cluster.node(leader["leader"]).http
        leaders.add(leader["leader"])
    assert len(leaders) == 1


def test_conditional_writes_lose_no_update(cluster: LocalCluster) -> None:
    each = 5

    def count_up(url: str) -> None:
        done = 0
        while done < each:
            _, headers, value = ask(url)
            status, _, _ = ask(url, "PUT", b"%d" % (int(value) + 1), If_Match=headers["ETag"])
            assert status in (200, 412)
            done += status == 200

    urls = [f"{node.http}/v1/kv/counter" for node in cluster.nodes]
    assert ask(urls[0], "PUT", b"0", If_None_Match="*")[0] == 200
    threads = [threading.Thread(target=count_up, args=(url,)) for url in urls]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert ask(urls[1])[2] == b"%d" % (each * len(urls))


@pytest.mark.slow
def test_openapi_json_is_correct(cluster: LocalCluster) -> None:
    url = cluster.nodes[1].http
    words = [str(Path(sys.executable).with_name("schemathesis"))]
    words += ["--config-file", str(Path(__file__).with_name("schemathesis.toml"))]
    words += ["run", f"{url}/openapi.json", "--phases", "coverage,fuzzing", "--max-examples", "6"]
    hooks = {"SCHEMATHESIS_HOOKS": str(Path(__file__).with_name("schemathesis_hooks.py"))}
    done = subprocess.run(
        [*words, "--no-color", "--seed", "1"],
        capture_output=True,
        text=True,
        check=False,
        env=os.environ | hooks,
    )
    assert done.returncode == 0, done.stdout[-20_000:] + done.stderr[-2_000:]
    [(selected, total)] = re.findall(r"Selected: (\d+)/(\d+)", done.stdout)
    assert int(selected) == int(total) - 2 > 10, "all but the streams, which go on for ever"
    assert f"Tested: {selected}\n" in done.stdout
    assert cluster.running() == (1, 2, 3)


@pytest.mark.slow
def test_a_gateway_survives_its_node_and_needs_little_memory(
    cluster: LocalCluster,
) -> None:
    url = cluster.nodes[0].http
    cluster.kill(1)
    try:
        assert ask(f"{url}/v1/kv/left", "PUT", b"here")[0] == 200
        assert ask(f"{url}/v1/kv/left")[2] == b"here"
        wait_until(lambda: not json.loads(ask(f"{url}/client/status")[2])["online"], "it is seen")
        cluster.kill(2)
        wait_until(lambda: ask(f"{url}/readyz")[0] == 503, "nobody leads")
        status, _, problem = ask(f"{url}/v1/kv/lost", "PUT", b"here")
        assert (status, json.loads(problem)["outcome"]) == (503, "failed")
    finally:
        cluster.start()
    pid = spawn_gateways(cluster.directory)[0].http_pid
    gateway = Path(f"/proc/{pid}/status").read_text()
    program = f"{LIBRARIES}; print(open('/proc/self/status').read())"
    libraries = subprocess.check_output([sys.executable, "-c", program], text=True)
    assert resident_bytes(gateway) - resident_bytes(libraries) < OWN_BYTES


def resident_bytes(status: str) -> int:
    """Return the memory of a process, from the text of its /proc/PID/status."""
    [resident] = [line.split()[1] for line in status.splitlines() if line.startswith("VmRSS")]
    return int(resident) * 1024
