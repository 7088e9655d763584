"""The file with the last good addresses."""

import os
import pickle

import pytest

from raftpi.storage.directory import KNOWN_ADDRESSES
from raftpi.transport import keys
from raftpi.transport.address_hints import HINTS_NAME, AddressHints
from tests.support.name_server import wait_until_saved


@pytest.fixture
def path(tmp_path):
    return tmp_path / HINTS_NAME


def opened(path):
    wait_until_saved()
    hints = AddressHints(path)
    hints.reread()
    return hints


def test_the_three_most_recent_addresses_are_kept(path):
    hints = opened(path)
    for address in ("192.0.2.1", "192.0.2.2", "[2001:db8::3]", "192.0.2.4", "192.0.2.2"):
        hints.confirm("Pi1.local.", address)
    wait_until_saved()
    assert path.read_text() == "pi1.local 192.0.2.2 192.0.2.4 [2001:db8::3]\n"
    assert opened(path).addresses("PI1.local") == ("192.0.2.2", "192.0.2.4", "[2001:db8::3]")


def test_nodes_that_use_other_interfaces_of_a_board_cause_no_writes(path):
    path.write_text("pi1.local 192.0.2.1 192.0.2.2 192.0.2.3  # as it was\n")
    hints = opened(path)
    hints.report("pi1.local", "192.0.2.2")
    hints.confirm("pi1.local", "192.0.2.1")
    hints.report("pi1.local", "192.0.2.3")
    wait_until_saved()
    assert "as it was" in path.read_text()
    assert hints.likely("pi1.local") == ("192.0.2.1", "192.0.2.3")


@pytest.mark.parametrize(
    "content",
    [b"", b"\0" * 99, b"\xff\xfe\x00", b"pi1 pi2.local 1.2.3 [x] [\0] [fe80::1%2] 1.2.3.4;x *"],
)
def test_a_damaged_file_gives_no_address_and_is_replaced(path, content):
    path.write_bytes(content)
    opened(path).confirm("pi1", "192.0.2.1")
    assert opened(path).addresses("pi1") == ("192.0.2.1",)


@pytest.mark.parametrize("make", [os.mkdir, os.mkfifo, lambda path: path.parent.rmdir()])
def test_without_a_usable_file_the_addresses_stay_in_memory(path, make):
    make(path)
    hints = opened(path)
    hints.confirm("pi1", "192.0.2.1")
    wait_until_saved()
    assert hints.addresses("pi1") == ("192.0.2.1",)


def test_the_clients_of_a_board_follow_the_file_of_its_daemon(path, monkeypatch):
    monkeypatch.setattr(keys, "BOARD_HINTS", path)
    hints = keys.TrustFile(keys.BOARD_TRUST).hints
    hints.confirm("pi1", "192.0.2.1")
    hints.reread()
    wait_until_saved()
    assert not path.exists()
    path.write_bytes(b"\xef\xbb\xbfpi1 192.0.2.2\r\n")
    hints.reread()
    assert hints.likely("pi1") == ("192.0.2.2",)


def test_hints_can_be_sent_to_another_process(path):
    hints = opened(path)
    hints.confirm("pi1", "192.0.2.1")
    copy = pickle.loads(pickle.dumps(hints))
    wait_until_saved()
    copy.reread()
    assert copy.addresses("pi1") == ("192.0.2.1",)


def test_the_data_directory_knows_the_file():
    assert KNOWN_ADDRESSES == HINTS_NAME
