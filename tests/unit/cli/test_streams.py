"""Terminals without UTF-8, and output that is closed or full: no traceback, the right exit code."""

import io
import json
import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from raftpi.cli.main import main
from raftpi.client import Entry
from tests.support.fake_client import FakeClient
from tests.support.stand_in import status_of
from tests.unit.cli.conftest import Run


def printed(words: tuple[str, ...], encoding: str, monkeypatch: pytest.MonkeyPatch) -> bytes:
    """What the command prints on a terminal with this encoding."""
    data = io.BytesIO()
    with io.TextIOWrapper(data, encoding=encoding) as stream:
        monkeypatch.setattr(sys, "stdout", stream)
        assert main(words) == 0
        return data.getvalue()


@pytest.mark.parametrize(
    ("encoding", "text", "delay"),
    [
        ("ascii", rb"k\xfc  \u20ac", b"700us"),
        ("latin-1", b"k\xfc  \\u20ac", b"700\xb5s"),
        ("utf-8", "kü  €".encode(), "700µs".encode()),
    ],
)
def test_characters_that_a_terminal_lacks_are_replaced(
    encoding: str,
    text: bytes,
    delay: bytes,
    client: FakeClient,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    client.items["kü".encode()] = Entry(key="kü".encode(), value="€".encode(), revision=1)
    assert printed(("list",), encoding, monkeypatch) == text.replace(b"  ", b"\t") + b"\n"
    document = json.loads(printed(("list", "--json"), encoding, monkeypatch).decode(encoding))
    assert document["entries"] == [{"key": "kü", "value": "€", "revision": 1}]
    status = status_of(1, "leader", 1)
    client.surveyed = [replace(status, sync=replace(status.sync, count=1, p50_us=700, p99_us=700))]
    assert delay in printed(("status",), encoding, monkeypatch)


def test_json_has_other_letters_only_on_a_terminal(
    client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    client.items[b"k"] = Entry(key=b"k", value="Я".encode(), revision=1)
    assert r'"value": "\u042f"' in run("list", "--json")[1]
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    assert '"value": "Я"' in run("list", "--json")[1]


def test_a_closed_standard_output_discards_the_text(
    client: FakeClient, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys, "stdout", None)
    assert main(["put", "k", "v"]) == 0
    assert client.items[b"k"].value == b"v"
    monkeypatch.setattr(sys, "stderr", None)
    assert main(["get", "none"]) == 1
    for stream in (sys.stdout, sys.stderr):
        stream.close()


def test_a_closed_standard_input_writes_nothing(
    client: FakeClient, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys, "stdin", None)
    assert main(["put", "k", "-"]) == 2
    assert client.items == {}
    assert "standard input, but that is closed" in capsys.readouterr().err
    assert main(["txn"]) == 2
    assert "the transaction is read from standard input" in capsys.readouterr().err


def run_completion(stdout: int) -> tuple[int, str]:
    command = [sys.executable, "-m", "raftpi", "completion", "bash"]
    done = subprocess.run(command, stdout=stdout, stderr=subprocess.PIPE, text=True, check=False)
    return done.returncode, done.stderr


def test_a_reader_that_has_ended_means_exit_code_141() -> None:
    reading, writing = os.pipe()
    os.close(reading)
    try:
        assert run_completion(writing) == (141, "")
    finally:
        os.close(writing)


def test_output_to_a_full_disk_is_an_error() -> None:
    with Path("/dev/full").open("w") as full:
        assert run_completion(full.fileno()) == (1, "raftpi: No space left on device\n")
