"""The playbook's settings in the real NetworkManager, netplan and avahi of the boards' image."""

import json
import os
import subprocess

import pytest

from tests.deployment.ansible.paths import ROLE, ROOT
from tests.deployment.boards.bench import image

pytestmark = [pytest.mark.root, pytest.mark.limit_s(600)]

# The board is this namespace. Its DHCP attempts end after 2 s, not 45 s, unless the playbook
# says otherwise.
SET_UP = r"""
mkdir layers; mount -t tmpfs tmpfs layers; mkdir layers/upper layers/work layers/root
mount -t overlay -o "lowerdir=$IMAGE,upperdir=layers/upper,workdir=layers/work" overlay layers/root
cd layers/root
mount -t proc proc proc; mount -t sysfs -o ro sysfs sys; mount --rbind /dev dev
mount -t tmpfs tmpfs /run
mkdir -p run/dbus
hostname pi1; echo pi1 >etc/hostname
chroot . dbus-uuidgen >etc/machine-id
printf '[connection]\nipv4.dhcp-timeout=2\n' >etc/NetworkManager/conf.d/00-test.conf
cp ../../raftpi.conf etc/NetworkManager/conf.d/
install -D -m 600 ../../netplan.yaml etc/netplan/50-cloud-init.yaml
chroot . /usr/libexec/netplan/generate
ip netns add switch
ip link add eth0 type veth peer cable netns switch
ip -n switch address add 10.9.0.254/24 dev cable
ip -4 monitor address >changes &
trap 'cat log changes' EXIT

cable() { ip -n switch link set cable $1; }
boot() { chroot . dbus-daemon --system; chroot . NetworkManager --debug >>log 2>&1 & }
router() {
    ip netns exec switch chroot . dnsmasq -d -C /dev/null --port=0 --no-ping \
        --dhcp-range=10.9.0.10,10.9.0.10 &
}
has_only() { [[ $(ip -4 -brief address show eth0 | tr -s ' ' | cut -d' ' -f3-) =~ ^$1[^\ ]*\ $ ]]; }
logged() { [ "$(grep -c "$2" log)" -ge $1 ]; }
await() { for _ in {1..400}; do "$@" && return; sleep 0.2; done; echo "never: $*"; exit 1; }
"""
DHCP = {"dhcp4": True, "dhcp6": True, "optional": True}
STATIC = {"addresses": ["10.9.0.5/24"]}


@pytest.fixture
def board(ansible, tmp_path):
    def run(ethernets, script, **survey):
        given = json.dumps({"raftpi_survey": survey})
        paths = f"src={ROLE}/templates/network.conf.j2 dest={tmp_path}/raftpi.conf"
        done = ansible("ansible", "localhost", "-m", "template", "-a", paths, "-e", given)
        assert done.returncode == 0, done.stdout
        network = {"version": 2, "renderer": "NetworkManager", "ethernets": ethernets}
        (tmp_path / "netplan.yaml").write_text(json.dumps({"network": network}))
        subprocess.run(
            ["unshare", "-nmupf", "--mount-proc", "--kill-child", "bash", "-ec", SET_UP + script],
            cwd=tmp_path,
            env=os.environ | {"IMAGE": str(image.ensure()), "ROLE": str(ROLE), "ROOT": str(ROOT)},
            check=True,
        )

    return run


def test_a_board_keeps_a_link_local_address_until_a_router_appears(board):
    script = """
    boot; await logged 1 'startup complete'
    if grep eth0 changes; then exit 1; fi
    cable up; await has_only 169.254.
    logged 1 'beginning transaction (no timeout)'
    carrier_is() { chroot . nmcli -g INTERFACE-FLAGS.CARRIER device show eth0 | grep -qx $1; }
    cable down; await carrier_is no; cable up; await carrier_is yes
    if grep Deleted changes || logged 1 'Activation: failed'; then exit 1; fi
    router; await has_only 10.9.0.10/
    """
    board({"eth0": DHCP}, script)


def test_a_profile_with_its_own_timeout_is_tried_more_than_four_times(board):
    own = {"dhcp4": True, "networkmanager": {"passthrough": {"ipv4.dhcp-timeout": "1"}}}
    board({"eth0": own}, "cable up; boot; await logged 5 'Activation: failed'")


def test_the_owners_static_fallback_is_found_and_still_used(board):
    script = """
    cp "$ROLE/files/survey.py" .
    found() { chroot . python3 -c "import survey; assert {*survey.fallbacks().values()} == {$1}"; }
    boot; await logged 1 'new Veth device'; found False
    chroot . nmcli connection add type ethernet ifname eth1 ip4 10.8.0.5/24; found False
    cable up; await logged 1 dhcp4
    chroot . nmcli connection add type ethernet ip4 10.9.0.5/24 connection.autoconnect-priority -1
    found True; await has_only 10.9.0.5/
    """
    board({"eth0": {"dhcp4": True}}, script, has_second_profile=True, has_fallback_profile=True)


def test_a_static_address_stays(board):
    script = "cable up; router; boot; await logged 1 'startup complete'; has_only 10.9.0.5/"
    board({"eth0": STATIC}, script)


def test_the_installer_resolves_names_while_the_name_server_is_silent(board):
    script = """
    cable up; boot; await has_only 10.9.0.5/
    chroot . avahi-daemon --no-rlimits 2>avahi & await grep -q 'startup complete' avahi
    # Nobody has this MAC address, so there is not even an error.
    ip neighbour add 10.9.0.53 lladdr 02:00:00:00:00:53 dev eth0
    await grep -q 10.9.0.53 etc/resolv.conf
    chroot . sh -s pi1.local pi2.local <"$ROOT/installer/probe.sh" >>log
    grep -x unresolved=pi2.local log
    """
    board({"eth0": STATIC | {"nameservers": {"addresses": ["10.9.0.53"]}}}, script)
