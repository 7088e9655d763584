"""Which checks count as passing although the service is gone."""

import pytest

from raftpi.one_board.entries import Entry
from raftpi.one_board.install.always_passes import check_hazard


def hazard_of(check):
    return check_hazard(Entry("dnsmasq", address="192.168.1.53", check=check))


@pytest.mark.parametrize(
    ("check", "said"),
    [
        ("dig x &>/dev/null", "/bin/sh takes `&>`"),
        ("dig 'x' &>> 'log'", "/bin/sh takes `&>`"),
        ("a \"it's\" &> 'b'", "/bin/sh takes `&>`"),
        ("ps aux | grep unbound", "grep finds its own command"),
        ("ps -ef|grep -q 'python3 a.py' >/dev/null 2>&1", "grep finds its own command"),
        ("pgrep -f dnsmasq", "finds the process `raftpi one-board run dnsmasq`"),
        ("timeout 5 pgrep -f server.py", "finds the process `timeout`"),
    ],
)
def test_a_check_that_always_passes_is_found(check, said):
    assert said in hazard_of(check)


@pytest.mark.parametrize(
    "check",
    [
        "dig x >/dev/null 2>&1",
        "bash -c 'dig x &>/dev/null'",
        r'a "\"&>"',
        r"a \&>b",
        "ps aux | grep '[u]nbound'",
        "ps aux | grep unbound | grep -v grep",
        "ps aux | grep -v grep | grep unbound",
        "ps -e | grep unbound",
        "docker exec dns ps aux | grep -q unbound",
        "timeout 5 docker exec dns pgrep -f unbound",
        "ssh nas ps -ef | grep unbound",
        "pgrep -x dnsmasq",
        "pgrep -f /usr/sbin/dnsmasq",
        "pgrep -f dnsmasq -u dnsmasq",
        "timeout 5 pgrep -f '^python3 a'",
    ],
)
def test_a_check_that_can_fail_is_not(check):
    assert hazard_of(check) is None
