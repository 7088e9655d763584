"""A cluster of etcd, with TLS and certificates for nodes and clients."""

import os
import shutil
import ssl
import subprocess
from pathlib import Path

from bench.load.etcd_client import EtcdClient
from bench.load.grpc import Call, Channel, fields
from bench.systems.cluster import CLIENT_PORT, NODES, OTHER_PORT, PEER_PORT, Cluster, Status

# Where scripts/bench_etcd.sh puts it.
DOWNLOADED = Path(__file__).parents[2] / "build" / "etcd" / "etcd"


def program() -> str:
    """Return the etcd that the variable ETCD names, or the downloaded one, or that in PATH."""
    name = os.environ.get("ETCD") or (str(DOWNLOADED) if DOWNLOADED.exists() else "etcd")
    if (found := shutil.which(name)) is None:
        raise SystemExit(f"{name} is missing. Run scripts/bench_etcd.sh, or set ETCD.")
    return str(Path(found).absolute())


def version() -> str:
    first_line = subprocess.check_output([program(), "--version"], text=True).splitlines()[0]
    return first_line.split()[-1]


class Etcd(Cluster):
    def _start(self) -> None:
        # One certificate for all, which is its own authority.
        certificate, key = self.directory / "certificate.pem", self.directory / "key.pem"
        words = ["openssl", "req", "-x509", "-nodes", "-subj", "/CN=bench", "-newkey", "ec"]
        words += ["-pkeyopt", "ec_paramgen_curve:P-256", "-addext", "subjectAltName=IP:127.0.0.1"]
        subprocess.run(
            [*words, "-keyout", key, "-out", certificate], check=True, capture_output=True
        )
        self._context = ssl.create_default_context(cafile=certificate)
        self._context.load_cert_chain(certificate, key)
        self._context.set_alpn_protocols(["h2"])
        tls = {
            "cert-file": certificate,
            "key-file": key,
            "trusted-ca-file": certificate,
            "client-cert-auth": "true",
        }
        for node in NODES:
            options = {
                "name": node,
                "listen-client-urls": self._url(node, CLIENT_PORT),
                "advertise-client-urls": self._url(node, CLIENT_PORT),
                # Otherwise gRPC with TLS passes through Go's HTTP server, which is slower.
                "listen-client-http-urls": self._url(node, OTHER_PORT),
                "listen-peer-urls": self._url(node, PEER_PORT),
                "initial-advertise-peer-urls": self._url(node, PEER_PORT),
                "initial-cluster": ",".join(f"{n}={self._url(n, PEER_PORT)}" for n in NODES),
                **tls,
                **{f"peer-{name}": value for name, value in tls.items()},
            }
            self._spawn(
                node, [program(), *(f"--{name}={value}" for name, value in options.items())]
            )

    def _url(self, node: int, kind: int) -> str:
        return f"https://127.0.0.1:{self._port(node, kind)}"

    def _channel(self, node: int) -> Channel:
        return Channel(self._port(node, CLIENT_PORT), self._context)

    def _connect(self, node: int, number: int) -> EtcdClient:
        return EtcdClient(self._channel(node), number)

    def _status(self, node: int) -> Status:
        channel = self._channel(node)
        with channel.socket:
            status = fields(channel.call(Call(b"/etcdserverpb.Maintenance/Status", b"")))
        member_id = fields(status[1][0])[2]
        return Status(status[4] == member_id, sum(status[6]), sum(status[7]))
