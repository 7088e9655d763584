"""A terminal gets no control characters of values and names, and a pipe gets the exact bytes."""

import json
import os
import pty
import subprocess
import sys
import tty
from contextlib import closing, suppress

import pytest

from raftpi.coordination import Lock, Transaction
from tests.support.fake_node import FakeCluster

# Clears the screen, sets the window's title, overwrites the line, and reverses the text.
TEXT = "a\x1b[2J\x1b]0;b\x07\r\x7f\x9b\u202eä"
ESCAPED = r"a\x1b[2J\x1b]0;b\x07\r\x7f\x9b\u202eä"
RAFTPI = [sys.executable, "-m", "raftpi"]


@pytest.fixture(scope="module")
def environment():
    with closing(FakeCluster(1)) as cluster:
        cluster.put(TEXT.encode(), TEXT.encode())
        cluster.put(b"lines", b"one\ttwo\nthree\x9b\x00")
        cluster.run(Transaction(ttl_ms=3_600_000))
        (lease,) = cluster.machine.lease_ttls()
        cluster.run(Lock(name=TEXT.encode(), lease=lease, value=TEXT.encode()))
        yield {"RAFTPI_ENDPOINTS": cluster.endpoints[0], "PYTHONUTF8": "1", "TERM": "xterm"}


def on_terminal(command, environment):
    """Return what the command sends to a terminal, on standard output and standard error."""
    screen, device = pty.openpty()
    tty.setraw(device)
    received = b""
    with subprocess.Popen(command, stdout=device, stderr=device, env=environment):
        os.close(device)
        with suppress(OSError):  # EIO, when the command has ended
            while piece := os.read(screen, 4096):
                received += piece
    os.close(screen)
    return received.decode()


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        (["get", TEXT], f"{ESCAPED}\n"),
        (["get", "lines"], "one\ttwo\nthree\\x9b\\x00\n"),
        (["list", "a"], f"{ESCAPED}\t{ESCAPED}\n"),
        (["get", f"no {TEXT}"], f"raftpi: no such key: no {ESCAPED}\n"),
        (["import", "no\x1b[2Jfile"], r"no\x1b[2Jfile"),
        (["locks"], f"{ESCAPED}  {ESCAPED}"),
    ],
    ids=["value", "lines", "list", "note", "error", "locks"],
)
def test_a_terminal_gets_escapes(environment, words, expected):
    received = on_terminal([*RAFTPI, *words], environment)
    assert expected in received
    assert received.replace("\n", "").replace("\t", "").isprintable()


def test_json_on_a_terminal_stays_json(environment):
    received = on_terminal([*RAFTPI, "get", TEXT, "--json"], environment)
    assert received.strip().isprintable()
    assert json.loads(received)["value"] == TEXT


def test_a_pipe_gets_the_exact_bytes(environment):
    assert subprocess.check_output([*RAFTPI, "get", TEXT], env=environment) == TEXT.encode()


def test_the_help_shows_no_escaped_colours(environment):
    received = on_terminal([*RAFTPI, "get", "--help"], environment)
    assert "print the value of a key" in received
    assert r"\x1b" not in received


def test_the_rule_holds_for_any_way_of_printing_and_only_draw_is_exempt(environment):
    program = (
        "import logging, sys; from raftpi.cli import output; output.prepare_streams(); "
        "output.draw(sys.stdout, '\\x1b[K'); print('\\x07', flush=True); "
        "logging.getLogger().warning('\\x08'); raise ValueError('\\x0c')"
    )
    received = on_terminal([sys.executable, "-c", program], environment)
    assert received.startswith("\x1b[K\\x07\n\\x08\nTraceback")
    assert received.endswith("\nValueError: \\x0c\n")
