"""A cluster of etcd, with TLS and certificates for nodes and clients."""

import os
import shutil
import ssl
import subprocess
import sys
from functools import partial
from pathlib import Path

from bench.load.etcd_client import EtcdClient
from bench.load.grpc import Call, Channel, fields
from bench.program import IMPORTED, LISTED
from bench.systems.cluster import CLIENT_PORT, NODES, OTHER_PORT, PEER_PORT, Cluster, Status
from raftpi.raft.configuration import PROFILES

# Where scripts/bench_etcd.sh puts it.
DOWNLOADED = Path(__file__).parents[2] / "build" / "etcd" / "etcd"
CLIENTS = DOWNLOADED.with_name("clients")
# Not all Python libraries can use TLS, so nodes also listen on this address without it.
PLAIN_HOST = "127.0.0.2"
# On the simulated network, a host has one address, so there the port differs.
PLAIN_PORT = 2379
# etcd refuses an election timeout of fewer heartbeat intervals.
MIN_HEARTBEAT_COUNT = 5


def program() -> str:
    """Return the etcd that the variable ETCD names, or the downloaded one, or that in PATH."""
    name = os.environ.get("ETCD") or (str(DOWNLOADED) if DOWNLOADED.exists() else "etcd")
    if (found := shutil.which(name)) is None:
        raise SystemExit(f"{name} is missing. Run scripts/bench_etcd.sh, or set ETCD.")
    return str(Path(found).absolute())


def version() -> str:
    first_line = subprocess.check_output([program(), "--version"], text=True).splitlines()[0]
    return first_line.split()[-1]


def timing_options(name: str) -> dict[str, int]:
    """Return the options that are nearest to a timing of raftpi.

    Both systems draw each timeout between the election timeout and twice that.
    """
    election_ms = PROFILES[name].election_min_us // 1000
    heartbeat_ms = min(PROFILES[name].heartbeat_us // 1000, election_ms // MIN_HEARTBEAT_COUNT)
    return {"election-timeout": election_ms, "heartbeat-interval": heartbeat_ms}


class Etcd(Cluster):
    def _prepare(self) -> None:
        # One certificate for all, which is its own authority.
        certificate, key = self.directory / "certificate.pem", self.directory / "key.pem"
        names = ",".join(f"IP:{self._host(node)}" for node in NODES)
        words = ["openssl", "req", "-x509", "-nodes", "-subj", "/CN=bench", "-newkey", "ec"]
        words += ["-pkeyopt", "ec_paramgen_curve:P-256", "-addext", f"subjectAltName={names}"]
        subprocess.run(
            [*words, "-keyout", key, "-out", certificate], check=True, capture_output=True
        )
        self._context = ssl.create_default_context(cafile=certificate)
        self._context.load_cert_chain(certificate, key)
        self._context.set_alpn_protocols(["h2"])
        self._tls = {
            "cert-file": certificate,
            "key-file": key,
            "trusted-ca-file": certificate,
            "client-cert-auth": "true",
        }

    def start(self, node: int) -> None:
        url = partial(self._url, "https")
        options = {
            "name": node,
            "listen-client-urls": f"{url(node, CLIENT_PORT)},http://{self._plain(node)}",
            "advertise-client-urls": url(node, CLIENT_PORT),
            # Otherwise gRPC with TLS passes through Go's HTTP server, which is slower.
            "listen-client-http-urls": url(node, OTHER_PORT),
            "listen-peer-urls": url(node, PEER_PORT),
            "initial-advertise-peer-urls": url(node, PEER_PORT),
            "initial-cluster": ",".join(f"{n}={url(n, PEER_PORT)}" for n in NODES),
            **self._tls,
            **{f"peer-{name}": value for name, value in self._tls.items()},
            **(timing_options(self.settings.timing) if self.settings.timing else {}),
        }
        self._spawn(node, [program(), *(f"--{name}={value}" for name, value in options.items())])

    def board_program(self, node: int) -> subprocess.Popen[str]:
        endpoint = self._plain(self._member_for(node))
        words = [sys.executable, "-m", "bench.board_program", "pyetcd", endpoint]
        return self._start_on_board(node, words, CLIENTS)

    def library_ms(self, operation: str, seconds: float, *, is_async: bool) -> float:
        libraries = ["aetcd" if is_async else "pyetcd"]
        if is_async and (CLIENTS / "etcd_client").exists():  # not every Python has a build of it
            libraries.append("etcd_client_py")
        return min(
            self._program_ms([library, operation, seconds, self._plain(self.leader)], [CLIENTS])
            for library in libraries
        )

    def fill_ms(self, prefix: str) -> float:
        """etcd has no import, so a program writes transactions."""
        return self.library_ms("fill" if prefix == LISTED else "import", 0, is_async=False)

    def export_ms(self) -> float:
        words = [Path(program()).with_name("etcdctl"), "--endpoints", self._plain(self.leader)]
        return self._command_ms(
            [*words, "--command-timeout=60s", "get", "--prefix", IMPORTED, "--write-out=json"]
        )

    def _member_for(self, node: int) -> int:
        return node

    def _plain(self, node: int) -> str:
        if self.settings.has_network:
            return f"{self._host(node)}:{PLAIN_PORT}"
        return f"{PLAIN_HOST}:{self._address(node, CLIENT_PORT)[1]}"

    def _channel(self, node: int) -> Channel:
        return Channel(self._address(node, CLIENT_PORT), self._context)

    def _connect(self, node: int, number: int) -> EtcdClient:
        return EtcdClient(self._channel(node), number)

    def _status(self, node: int) -> Status:
        channel = self._channel(node)
        with channel.socket:
            status = fields(channel.call(Call(b"/etcdserverpb.Maintenance/Status", b"")))
        member_id = fields(status[1][0])[2]
        return Status(status[4] == member_id, sum(status[6]), sum(status[7]))


class EtcdAtLeader(Etcd):
    """A program on a board connects to the leader, not to the board's own member."""

    def _member_for(self, node: int) -> int:
        return self.leader
