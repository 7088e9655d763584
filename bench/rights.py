"""Measure what rights cost a put: `python -m bench.rights`.

Three daemons with keys run in memory, so that no disk hides the cost. The keys take turns in short
rounds. The admin key is checked like the ordinary one, so its ratio shows the noise. Then a limited
token and an admin token take turns at a gateway. The exit code is 1 if rights cost 3 % or more.
"""

import argparse
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path

from bench.values import new_value
from raftpi.client import Client
from raftpi.web.access_control import REQUESTS_PER_S
from raftpi.web.tokens import ADMIN, LIMITED, add_token
from tests.integration.cluster.guarded import GuardedCluster
from tests.support.waiting import wait_until

LIMIT_RATIO = 1.03
PUT_COUNT = 50
VALUE_BYTES = 256
# What is shown, and the name of the key.
KEYS = {"ordinary": "bob", "rights": "attic", "admin": "anna"}
READ, WRITE = ["set-points/"], ["alarms/", "sensors/cellar/", "sensors/attic/"]
RIGHTS = f"read = {READ}\nwrite = {WRITE}"


def medians_us(cluster: GuardedCluster, round_count: int) -> dict[str, float]:
    """Return the median time of a put with each key. The first round does not count."""
    times_us: dict[str, list[float]] = {kind: [] for kind in KEYS}
    with ExitStack() as stack:
        clients = [
            (kind, stack.enter_context(Client(key=cluster.key_file(name), timeout_s=30)))
            for kind, name in KEYS.items()
        ]
        for _ in range(round_count + 1):
            clients.append(clients.pop(0))
            for kind, client in clients:
                for number in range(PUT_COUNT):
                    began_s = time.perf_counter()
                    client.put(f"sensors/attic/{number}", new_value(VALUE_BYTES))
                    times_us[kind].append((time.perf_counter() - began_s) * 1e6)
    return {kind: statistics.median(found[PUT_COUNT:]) for kind, found in times_us.items()}


def http_medians_us(cluster: GuardedCluster, round_count: int) -> dict[str, float]:
    """Return the median time of a PUT with each token, at a gateway of the first node."""
    home, address = cluster.home(1), ("127.0.0.1", cluster.base_port + 4)
    path, config = home / "web-tokens.toml", home / "raftpi.toml"
    tokens = {
        ADMIN: add_token(path, "anna", ADMIN),
        LIMITED: add_token(path, "attic", LIMITED, READ, WRITE),
    }
    shutil.copy(cluster.key_file("anna"), home / "client.key")
    web = f'[web]\nlisten = "{address[0]}:{address[1]}"\ntokens = "{path}"\n'
    config.write_text(config.read_text() + web)

    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(address) == 0

    times_us: dict[str, list[float]] = {role: [] for role in tokens}
    command = [sys.executable, "-m", "raftpi", "web", "--config", str(config)]
    with ExitStack() as stack:
        log = stack.enter_context((home / "web.log").open("wb"))
        gateway = stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log))
        stack.callback(gateway.terminate)
        wait_until(is_listening, "the gateway listens")
        connection = stack.enter_context(closing(HTTPConnection(*address, timeout=30)))
        roles = list(tokens)
        for _ in range(round_count + 1):
            until_s = time.monotonic() + PUT_COUNT * len(roles) / REQUESTS_PER_S
            for number in range(PUT_COUNT):
                roles.reverse()
                for role in roles:
                    headers = {"Authorization": f"Bearer {tokens[role]}"}
                    began_s = time.perf_counter()
                    connection.request(
                        "PUT", f"/v1/kv/sensors/attic/{number}", new_value(VALUE_BYTES), headers
                    )
                    response = connection.getresponse()
                    body = response.read()
                    times_us[role].append((time.perf_counter() - began_s) * 1e6)
                    if response.status != 200:
                        raise RuntimeError(body)
            time.sleep(max(0, until_s - time.monotonic()))  # stay below the gateway's rate limit
    return {role: statistics.median(found[PUT_COUNT:]) for role, found in times_us.items()}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=150, help=f"each has {PUT_COUNT} puts a key")
    round_count = max(1, parser.parse_args().rounds)
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory:
        cluster = GuardedCluster(Path(directory))
        cluster.write_rights(attic=RIGHTS)
        cluster.start()
        try:
            found = medians_us(cluster, round_count)
            over_http = http_medians_us(cluster, round_count // 3 + 1)
        finally:
            cluster.stop()
    for kind, median_us in found.items():
        print(f"{kind:9} {median_us:7.1f} µs  ratio {median_us / found['ordinary']:.3f}")
    for role, median_us in over_http.items():
        print(f"HTTP {role:7} {median_us:7.1f} µs  ratio {median_us / over_http[ADMIN]:.3f}")
    ratios = (found["rights"] / found["ordinary"], over_http[LIMITED] / over_http[ADMIN])
    return int(max(ratios) >= LIMIT_RATIO)


if __name__ == "__main__":
    sys.exit(main())
