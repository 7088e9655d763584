"""Three daemons and their gateways, each board in a network namespace of its own.

Each board has one cable to the other boards, and one to Prometheus. Use this only inside network,
mount and process namespaces, whose end removes everything.
"""

import json
import subprocess
import sys
import urllib.request

from raftpi.client import Client
from tests.deployment.metrics.prometheus import HTTP
from tests.support.waiting import wait_until

NAMES = ("pi1", "pi2", "pi3")
# The subnet of each switch.
SUBNETS = {"peers": "10.9.0", "monitor": "10.9.1"}
CLIENT_ENDPOINTS = [f"tcp://10.9.0.{number}:7201" for number in (1, 2, 3)]
RAFTPI = [sys.executable, "-m", "raftpi"]
SETTINGS = """
[node]
id = {number}
data = "{home}/data"
runtime = "/run/pi{number}"
[cluster]
timing = "wifi"
[storage]
card_endurance_tbw = 30
[security]
insecure_network = true
[web]
listen = "0.0.0.0:8000"
tokens = "{tokens}"
"""
MEMBER = """
[[member]]
id = {0}
name = "pi{0}"
peer = "tcp://10.9.0.{0}:7101"
client = "tcp://10.9.0.{0}:7201"
status = "tcp://10.9.0.{0}:7301"
"""


def run(command):
    subprocess.run(command.split(), check=True)


def _forwards(port):
    words = ["ip", "-details", "link", "show", port]
    return b"state forwarding" in subprocess.run(words, capture_output=True, check=True).stdout


class Boards:
    """`daemons` and `gateways` have the processes that run, by the names of their boards."""

    def __init__(self, directory):
        self.daemons = {}
        self.gateways = {}
        self._tunnel_ports = []
        self._directory = directory
        self._tokens = directory / "tokens.toml"
        self._connect()
        self.reading_token = self._make_token("prometheus")
        self._admin_token = self._make_token("anna", "--admin")
        for number, name in enumerate(NAMES, 1):
            home = directory / name
            home.mkdir()
            text = SETTINGS.format(number=number, home=home, tokens=self._tokens)
            (home / "raftpi.toml").write_text(text + "".join(map(MEMBER.format, (1, 2, 3))))

    def start(self, *names):
        """Give these boards power, and start what does not run there."""
        for name in names:
            for switch in SUBNETS:
                run(f"ip link set {switch}-{name} up")
            if name not in self.daemons:
                self.daemons[name] = self._spawn(name, "node")
            if name not in self.gateways:
                self.gateways[name] = self._spawn(name, "web")

    def cut_power(self, *names):
        """The cables go first, so that nobody learns of closed connections."""
        for name in names:
            for switch in SUBNETS:
                run(f"ip link set {switch}-{name} down")
        for name in names:
            for process in (self.daemons.pop(name), self.gateways.pop(name)):
                process.kill()
                process.wait()

    def stop_daemon(self, name):
        process = self.daemons.pop(name)
        process.terminate()
        process.wait()

    def add_tunnel(self, name, switch):
        """Drop packets above 1,400 bytes between this board and the switch, without a word.

        A smaller MTU of the board's own cable would not do: Linux tells TCP of such a drop.
        """
        near, far, remote = (f"{part}-{switch}" for part in ("near", "far", "remote"))
        run(f"ip link add {remote} up type bridge")
        run(f"ip link add {near} mtu 1400 type veth peer name {far} mtu 1400")
        run(f"ip link set {near} master {switch} up")
        run(f"ip link set {far} master {remote} up")
        # The switch has taken the MTU of its new port, and Prometheus would use that.
        run(f"ip link set {switch} mtu 1500")
        wait_until(lambda: _forwards(near) and _forwards(far), "the tunnel is up")
        run(f"ip link set {switch}-{name} master {remote}")
        self._tunnel_ports += [near, far]

    def correct_mtu(self):
        for port in self._tunnel_ports:
            run(f"ip link set {port} mtu 1500")

    def run_on(self, name, *words):
        """Run a command on a board, and return its exit code and its output."""
        command = ["ip", "netns", "exec", name, *words]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout + done.stderr

    def config(self, name):
        return self._directory / name / "raftpi.toml"

    def journal(self, name):
        return (self._directory / name / "node.log").read_text()

    def client(self):
        return Client(CLIENT_ENDPOINTS, timeout_s=180)

    def status(self, name):
        """Return what a node says about itself, or None."""
        status = self._request(name, "GET", "/client/status")
        return status if status and status["online"] else None

    def write(self, name, value=b"on", timeout_s=10):
        """Return whether a write through this gateway was committed."""
        answer = self._request(name, "PUT", "/v1/kv/heating", value, timeout_s)
        return answer is not None and answer["outcome"] == "committed"

    def _request(self, name, method, path, body=None, timeout_s=10):
        headers = {"Authorization": f"Bearer {self._admin_token}"}
        url = f"http://{name}.local:8000{path}"
        request = urllib.request.Request(url, body, headers, method=method)
        try:
            with HTTP.open(request, timeout=timeout_s) as answer:
                return json.load(answer)
        except OSError:
            return None

    def _connect(self):
        run("mount -t tmpfs tmpfs /run")
        run("ip link set lo up")
        hosts = "127.0.0.1 localhost\n"
        for switch, subnet in SUBNETS.items():
            run(f"ip link add {switch} up type bridge")
            run(f"ip address add {subnet}.254/24 dev {switch}")
        for number, name in enumerate(NAMES, 1):
            hosts += f"{SUBNETS['monitor']}.{number} {name}.local\n"
            run(f"mkdir /run/{name}")
            run(f"ip netns add {name}")
            run(f"ip -n {name} link set lo up")
            for switch, subnet in SUBNETS.items():
                run(f"ip link add {switch}-{name} type veth peer name {switch} netns {name}")
                run(f"ip link set {switch}-{name} master {switch}")
                run(f"ip -n {name} address add {subnet}.{number}/24 dev {switch}")
                # Otherwise several segments travel as one packet, which passes any MTU.
                run(f"ip -n {name} link set {switch} gso_max_segs 1 up")
        (self._directory / "hosts").write_text(hosts)
        subprocess.run(["mount", "--bind", self._directory / "hosts", "/etc/hosts"], check=True)

    def _make_token(self, *words):
        command = [*RAFTPI, "web-token", *words, "--file", self._tokens]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()

    def _spawn(self, name, program):
        command = ["ip", "netns", "exec", name, *RAFTPI, program, "--config", self.config(name)]
        with (self._directory / name / f"{program}.log").open("ab") as log:
            return subprocess.Popen(command, stdout=log, stderr=log)
