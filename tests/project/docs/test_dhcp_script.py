"""What examples/dhcp/dhcp-script tells dnsmasq at its start."""

import subprocess
import sys
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from examples.dhcp import leases
from raftpi.client import Entry
from tests import ROOT

LEASE = "0 02:00:00:00:00:01 192.168.1.200 {} *\n"


@pytest.mark.parametrize(("code", "printed"), [(0, LEASE.format("sensor")), (1, "")])
def test_dnsmasq_starts_only_with_all_leases(tmp_path, code, printed):
    text = (ROOT / "examples/dhcp/dhcp-script").read_text()
    text = text.replace("=/run/", f"={tmp_path}/").replace("/usr/bin/python3", sys.executable)
    script = tmp_path / "dhcp-script"
    script.write_text(text)
    program = f"print({LEASE.format('sensor')!r}, end=''); raise SystemExit({code})"
    (tmp_path / "leases.py").write_text(program)
    done = subprocess.run(["sh", script, "init"], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (code, printed)


@pytest.mark.parametrize(
    ("stored", "given"), [("localhost", "*"), ("WPAD", "*"), ("localhost2", "localhost2")]
)
def test_a_stored_lease_loses_a_reserved_name(monkeypatch, capsys, stored, given):
    entry = Entry(key=b"dhcp/192.168.1.200", value=LEASE.format(stored).encode(), revision=1)
    client = SimpleNamespace(list=lambda _: [entry])
    monkeypatch.setattr(leases, "Client", lambda: nullcontext(client))
    leases.print_leases()
    assert capsys.readouterr().out == LEASE.format(given)
