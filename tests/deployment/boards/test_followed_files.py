"""examples/devices/dns-files.service: dnsmasq starts with a whole revision after a power cut."""

import json

import pytest

from raftpi.cli.device_reports import Report
from tests.deployment.boards.services import journal
from tests.deployment.systemd.unit_file import UNITS
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

UNIT = UNITS.parent / "examples" / "devices" / "dns-files.service"
# It says nothing of the example, and notes the file with which it starts.
DNSMASQ = """\
[Service]
ExecStartPre=/bin/sh -c 'cat /etc/dnsmasq.d/lan.conf >> /run/dnsmasq-starts'
ExecStart=/usr/sbin/dnsmasq --keep-in-foreground --port=5353 --conf-dir=/etc/dnsmasq.d

[Install]
WantedBy=multi-user.target
"""
UNIT_NAMES = (UNIT.name, "dnsmasq.service")
REPORT = "raftpi/devices/pi1/etc/dnsmasq.d"
LIMIT_S = 120


def setting(number):
    return f"address=/printer.lan/10.0.0.{number}\n"


@pytest.fixture
def device(cluster, leader):
    board = cluster.board(1)
    board.path(f"/etc/systemd/system/{UNIT.name}").write_text(UNIT.read_text())
    board.path("/etc/systemd/system/dnsmasq.service").write_text(DNSMASQ)
    board.run("systemctl", "enable", *UNIT_NAMES)
    board.sync()
    yield board
    cluster.restore()
    print(journal(board, UNIT.name))
    board.run("systemctl", "disable", "--now", *UNIT_NAMES)
    board.run("raftpi", "delete", REPORT)
    board.sync()


def test_the_service_starts_with_the_last_accepted_revision(cluster, device):
    bench, others = cluster.bench, [cluster.board(2), cluster.board(3)]

    def raftpi(*words):
        return others[0].run("raftpi", *words, "--timeout", "60")

    def await_report(revision, failure=""):
        def is_reported():
            report = Report.unpacked(others[0].attempt("raftpi", "get", REPORT).stdout.encode())
            return report and report.revision >= revision and report.failure == failure

        wait_until(is_reported, f"the report of revision {revision}", LIMIT_S)

    def push(text):
        raftpi("put", "dns/lan.conf", text)
        return json.loads(raftpi("get", "dns/lan.conf", "--json"))["revision"]

    def starts():
        return device.path("/run/dnsmasq-starts").read_text()

    def boot():
        device.power_on()
        device.wait_until_up()
        assert device.run("systemctl", "is-active", *UNIT_NAMES).split() == ["active"] * 2
        assert device.run("systemctl", "show", "-P", "NRestarts", UNIT.name).strip() == "0"

    # A blank device is filled before dnsmasq starts.
    revision = push(setting(1))
    device.run("systemctl", "start", *UNIT_NAMES, timeout_s=LIMIT_S)
    await_report(revision)
    assert set(starts().splitlines(keepends=True)) == {setting(1)}

    # With a quorum, dnsmasq never sees what has become old while the device was off.
    bench.cut_power([device])
    revision = push(setting(2))
    boot()
    await_report(revision)
    assert set(starts().splitlines(keepends=True)) == {setting(2)}

    # The newest revision is refused.
    bench.cut_power([device])
    revision = push("adress=/printer.lan/10.0.0.3\n")
    boot()
    await_report(revision, "the check ended with exit code 1")
    assert set(starts().splitlines(keepends=True)) == {setting(2)}
    await_report(push(setting(4)))

    # Without a quorum, dnsmasq starts with the last files, and gets the new ones later.
    bench.cut_power([device])
    revision = push(setting(5))
    bench.cut_power(others)
    boot()
    assert set(starts().splitlines(keepends=True)) == {setting(4)}
    cluster.restore()
    await_report(revision)
    assert starts().endswith(setting(5))

    # A service that is stopped must be missed.
    device.run("systemctl", "stop", UNIT.name)
    await_report(revision)
