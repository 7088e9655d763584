"""With the playbook's kernel settings, the Wi-Fi address of a board works without its cable."""

import subprocess

import pytest

from raftpi.health.no_writes import MTU_REMEDY
from tests.deployment.ansible.paths import ROLE
from tests.support.programs import need

UNSHARE = ["unshare", "--map-root-user", "--net", "--mount"]
# The board is this namespace, and its routes are those that NetworkManager makes and keeps.
SCRIPT = """
mount -t tmpfs tmpfs /run
ip netns add owner
ip -n owner link add switch up type bridge
ip -n owner address add 10.0.0.1/24 dev switch
connect() {
    ip link add $1 up type veth peer $1-port netns owner
    ip -n owner link set $1-port master switch up
    ip address add $2/24 dev $1 metric $3
    until ip -n owner link show $1-port | grep -q 'state UP'; do sleep 0.01; done
}
ask() {
    # No program listens, so a refusal is the answer.
    LC_ALL=C ip netns exec owner timeout 5 bash -c ': </dev/tcp/10.0.0.3/22' 2>&1 | grep -q refused
    echo "answers $1"
}
echo 2 >/proc/sys/net/ipv4/conf/all/rp_filter
grep ^net.ipv4 "$1" | tr . / | while read name _ value; do echo $value >/proc/sys/$name; done
connect wlan0 10.0.0.3 600
connect eth0 10.0.0.2 100
ask "with the cable"
ip -n owner link set eth0-port down
until ip route | grep -q linkdown; do sleep 0.01; done
ask "without it"
"""


def test_the_wifi_address_answers_after_the_cable_is_pulled() -> None:
    need("ip", package="iproute2")
    need("unshare", package="util-linux")
    if subprocess.run([*UNSHARE, "true"], check=False).returncode:
        pytest.skip("this machine allows no user namespaces")
    words = [*UNSHARE, "sh", "-ec", SCRIPT, "sh", ROLE / "files/sysctl.conf"]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.stdout == "answers with the cable\nanswers without it\n", done.stderr


def test_the_playbook_sets_what_the_health_check_advises_for_a_wrong_mtu() -> None:
    """tests/deployment/metrics/faults.py shows that this setting brings the writes back."""
    lines = (ROLE / "files/sysctl.conf").read_text().replace(" = ", "=").splitlines()
    assert MTU_REMEDY.split("`")[1].removeprefix("sudo sysctl ") in lines
