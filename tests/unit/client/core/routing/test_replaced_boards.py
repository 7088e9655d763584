"""Clients whose trusted.toml is older than the keys and addresses of the boards."""

import logging
import os
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest

from raftpi.client.io.connection import TRUST_REQUEST_PERIOD_US
from raftpi.errors import Unavailable
from raftpi.transport import keys as key_files
from raftpi.transport.client_protocol import (
    DiscoverRequest,
    RenewRequest,
    TrustRequest,
    WatchRequest,
)
from raftpi.transport.keys import (
    Trust,
    TrustedClient,
    TrustedNode,
    format_trust,
    make_key_pair,
    read_trust,
    write_key,
    write_trust,
)
from tests.support.fake_node import SILENCE, FakeCluster
from tests.support.ports import closed_endpoint
from tests.support.waiting import wait_until
from tests.unit.client.async_adapter import MakeClient


class Boards(FakeCluster):
    """Three boards with keys. The leader is pi2, whose SD card was replaced."""

    def __init__(self, directory: Path) -> None:
        """Write the files of a client that was not used since."""
        super().__init__(has_keys=True)
        self.leader = 2
        self.old = make_key_pair()
        self.key_file, self.trust_file = directory / "anna.key", directory / "trusted.toml"
        client = make_key_pair()
        anna = TrustedClient(name="anna", role="ordinary", public=client.public)
        bob = TrustedClient(name="bob", role="admin", public=make_key_pair().public)
        self.trust = Trust(
            nodes=tuple(
                TrustedNode(
                    id=i,
                    name=f"pi{i}",
                    client=node.endpoint,
                    status=f"tcp://127.0.0.1:{i}",
                    public=self.keys[i].public,
                )
                for i, node in self.nodes.items()
            ),
            clients=(anna,),
        )
        self.trusted_text = format_trust(self.trust)
        self.old_trust = Trust(
            nodes=self.with_pi2(public=self.old.public),
            clients=(replace(anna, role="admin"), bob),
        )
        write_key(self.key_file, client)
        write_trust(self.trust_file, self.old_trust)

    def with_pi2(self, **changed: str) -> tuple[TrustedNode, ...]:
        one, two, three = self.trust.nodes
        return (one, replace(two, **changed), three)

    def saved_trust(self) -> Trust:
        """Return what is in the client's file, once a client that is closed has written it."""
        for thread in threading.enumerate():
            if thread.name == "raftpi keys":
                thread.join()
        return read_trust(self.trust_file)

    def asked_count(self) -> int:
        return sum(node.asked(TrustRequest) for node in self.nodes.values())


@pytest.fixture
def boards(tmp_path: Path) -> Iterator[Boards]:
    made = Boards(tmp_path)
    yield made
    made.close()


def test_a_client_gets_the_keys_from_the_boards_that_it_still_trusts(
    boards: Boards, make_client: MakeClient
) -> None:
    boards.trust_file.chmod(0o600)
    with make_client(key=boards.key_file) as client:
        client.put("heating", "on")
        assert [status.id for status in client.status()] == [1, 2, 3]
    # Also who was removed and who has another role now.
    assert boards.saved_trust() == boards.trust
    assert boards.trust_file.stat().st_mode & 0o777 == 0o600
    assert [node.asked(TrustRequest) for node in boards.nodes.values()] == [1, 0, 1]
    with make_client(key=boards.key_file) as client:
        client.put("heating", "off")
    assert boards.asked_count() == 2


def test_a_survey_waits_for_the_keys(boards: Boards, make_client: MakeClient) -> None:
    with make_client(key=boards.key_file) as client:
        assert [status.name for status in client.status()] == ["pi1", "pi2", "pi3"]


def test_a_lock_as_the_first_call_gets_the_keys(boards: Boards, make_client: MakeClient) -> None:
    with make_client(key=boards.key_file) as client, client.lock("heater") as lock:
        assert lock.is_held


def test_a_single_endpoint_is_enough(boards: Boards, make_client: MakeClient) -> None:
    with make_client(boards.nodes[2].endpoint, key=boards.key_file) as client:
        client.put("heating", "on")


def test_a_board_is_found_at_its_new_address(boards: Boards, make_client: MakeClient) -> None:
    nodes = boards.with_pi2(client=closed_endpoint())
    write_trust(boards.trust_file, Trust(nodes=nodes, clients=()))
    with make_client(key=boards.key_file) as client:
        client.put("heating", "on")
    assert boards.saved_trust() == boards.trust


def test_a_client_that_has_reached_no_board_follows_the_addresses_in_its_file(boards, make_client):
    gone = tuple(replace(node, client=closed_endpoint()) for node in boards.trust.nodes)
    write_trust(boards.trust_file, replace(boards.trust, nodes=gone))
    with make_client(key=boards.key_file, timeout_s=1) as client:
        with pytest.raises(Unavailable):
            client.put("heating", "on")
        write_trust(boards.trust_file, boards.trust)
        client.put("heating", "off")
        assert client.get("heating").value == b"off"


@pytest.mark.parametrize(("known_count", "asked_count"), [(1, 1), (2, 0)])
def test_a_client_with_the_key_of_one_member_fetches_the_others_before_it_needs_them(
    boards, make_client, known_count, asked_count
):
    boards.leader = 1
    write_trust(boards.trust_file, replace(boards.trust, nodes=boards.trust.nodes[:known_count]))
    with make_client(key=boards.key_file) as client:
        client.put("heating", "on")
        assert boards.asked_count() == asked_count
        boards.nodes[1].script = lambda *_: SILENCE
        boards.leader = 3
        assert client.get("heating").value == b"on"


@pytest.mark.parametrize(
    ("use", "grows_later"),
    [("watch", False), ("watch", True), pytest.param("lease", True, marks=pytest.mark.slow)],
)
@pytest.mark.slow
def test_a_client_that_only_waits_fetches_the_keys_too(boards, make_client, use, grows_later):
    def alone(node, request):
        if not isinstance(request, DiscoverRequest):
            return None
        reply = node.reply(request)
        return replace(reply, members=reply.members[:1])

    boards.leader, first = 1, boards.nodes[1]
    first.script = alone if grows_later else None
    write_trust(boards.trust_file, replace(boards.trust, nodes=boards.trust.nodes[:1]))
    with ThreadPoolExecutor(1) as thread, make_client(key=boards.key_file) as client:
        if use == "watch":
            watch = client.watch("k", after=boards.index)
            changes = thread.submit(lambda: next(one.changes for one in watch if one.changes))
        else:
            lease = client.lease(3)
        wait_until(lambda: first.asked(WatchRequest) > 1 or first.asked(RenewRequest))
        first.script = None
        wait_until(lambda: read_trust(boards.trust_file) == boards.trust)
        boards.leader = 3
        first.stop()
        if use == "watch":
            boards.put(b"k", b"new")
            assert changes.result(30)[0].value == b"new"
        else:
            wait_until(lambda: boards.nodes[3].asked(RenewRequest))
            lease.check()


def test_a_watch_has_the_keys_with_its_first_event(boards, make_client):
    write_trust(boards.trust_file, replace(boards.trust, nodes=boards.trust.nodes[:1]))
    with make_client(key=boards.key_file) as client:
        assert client.watch("k", after=0).wait(30).is_reset
    assert boards.saved_trust() == boards.trust


@pytest.mark.parametrize("reason", ["board", "link", "owner"])
def test_a_file_that_is_not_the_users_is_named(
    boards: Boards,
    make_client: MakeClient,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
    reason: str,
) -> None:
    path = boards.trust_file
    if reason == "board":
        monkeypatch.setattr(key_files, "BOARD_TRUST", path)
    elif reason == "link":
        path.rename(path.with_name("other.toml"))
        path.symlink_to("other.toml")
    else:
        monkeypatch.setattr(os, "geteuid", lambda: path.stat().st_uid + 1)
    with caplog.at_level(logging.WARNING), make_client(key=boards.key_file) as client:
        client.put("heating", "on")
        client.put("heating", "off")
    assert boards.saved_trust() == boards.old_trust
    [record] = caplog.records
    assert f"{path} is older than the keys of the boards" in record.message
    assert "copy /etc/raftpi/trusted.toml of pi" in record.message


def refusal_of_key(client, boards):
    """Return the message about the node key. A call that ends during the handshakes has none.

    Checks that the two other boards were asked for their keys, at most once in each period.
    """
    messages, start_s = [], time.monotonic()

    def names_the_key():
        with pytest.raises(Unavailable) as raised:
            client.put("heating", "on")
        messages.append(str(raised.value))
        return "its key is not" in messages[-1] and boards.asked_count() >= 2

    wait_until(names_the_key, "the client has found the wrong node key")
    periods = 1 + (time.monotonic() - start_s) * 1e6 // TRUST_REQUEST_PERIOD_US
    assert boards.asked_count() <= 2 * periods
    return messages[-1]


def test_an_answer_without_the_missing_key_changes_nothing(
    boards: Boards, make_client: MakeClient
) -> None:
    boards.trusted_text = format_trust(
        Trust(nodes=boards.old_trust.nodes, clients=boards.trust.clients)
    )
    with make_client(key=boards.key_file, timeout_s=1) as client:
        assert f"the one in {boards.trust_file}" in refusal_of_key(client, boards)
    assert boards.saved_trust() == boards.old_trust


def test_a_file_that_was_copied_meanwhile_is_used(boards: Boards, make_client: MakeClient) -> None:
    with make_client(key=boards.key_file) as client:
        write_trust(boards.trust_file, boards.trust)
        client.put("heating", "on")
    assert boards.asked_count() == 0


@pytest.mark.slow
def test_a_board_that_is_no_longer_trusted_cannot_bring_its_key_back(boards, make_client):
    nodes = tuple(replace(node, public=make_key_pair().public) for node in boards.trust.nodes)
    newer = replace(boards.trust, nodes=nodes)
    boards.leader = 1
    with make_client(boards.nodes[1].endpoint, key=boards.key_file, timeout_s=2) as client:
        client.put("heating", "on")
        # The connection to pi1 stays open, and pi1 knows the key of the next leader.
        write_trust(boards.trust_file, newer)
        boards.leader = 2
        with pytest.raises(Unavailable):
            client.put("heating", "off")
    assert boards.saved_trust() == newer


def test_all_keys_of_a_board_are_tried(boards: Boards, make_client: MakeClient) -> None:
    nodes = (*boards.old_trust.nodes, boards.trust.nodes[1])
    write_trust(boards.trust_file, Trust(nodes=nodes, clients=()))
    with make_client(key=boards.key_file) as client:
        client.put("heating", "on")
    assert boards.asked_count() == 0


def test_many_calls_ask_only_once(boards: Boards, make_client: MakeClient) -> None:
    with make_client(key=boards.key_file, timeout_s=20) as client:
        threads = [
            threading.Thread(target=client.put, args=(f"key{number}", "x")) for number in range(30)
        ]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert len(client.list()) == 30
    assert boards.asked_count() <= 6  # two threads may look at the clock at the same time
