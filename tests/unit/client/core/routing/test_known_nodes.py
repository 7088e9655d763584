"""What a client knows about the nodes, and the order in which it asks them."""

import pytest

from raftpi.client.core.routing.known_nodes import KnownNodes, match_name, parse_endpoints
from raftpi.errors import UsageError
from raftpi.transport.client_protocol import DiscoverReply


def discovery(node_id: int) -> DiscoverReply:
    return DiscoverReply(
        request_id=1,
        node_id=node_id,
        leader=0,
        commit_index=0,
        members=((1, "pi1", "tcp://10.0.0.1:7201", ""), (2, "pi2", "tcp://10.0.0.2:7201", "")),
        alive_count=2,
        voter_count=2,
        condition="running",
    )


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ("127.0.0.1:7201", ("tcp://127.0.0.1:7201",)),
        ("a:1, tcp://b:2", ("tcp://a:1", "tcp://b:2")),
        (["a:1", "tcp://a:1"], ("tcp://a:1",)),
        ("ipc:///run/raftpi/client", ("ipc:///run/raftpi/client",)),
        ("[::1]:7201", ("tcp://[::1]:7201",)),
    ],
)
def test_endpoints_are_parsed(given: str | list[str], expected: tuple[str, ...]) -> None:
    assert parse_endpoints(given) == expected


@pytest.mark.parametrize(
    "given",
    ["", [], "pi1", "tcp://", "http://a:1", "a:x", "a:0", "a:65536", ":1", "::1:7", "a b:1"],
)
def test_an_invalid_endpoint_is_a_usage_error(given: str | list[str]) -> None:
    with pytest.raises(UsageError):
        parse_endpoints(given)


def test_a_node_that_did_not_answer_is_asked_last() -> None:
    nodes = KnownNodes(["tcp://a:1", "tcp://b:1", "tcp://c:1"])
    nodes.mark_silent("tcp://a:1")
    assert nodes.endpoints() == ["tcp://b:1", "tcp://c:1", "tcp://a:1"]
    nodes.mark_silent("tcp://b:1")
    assert nodes.endpoints() == ["tcp://c:1", "tcp://a:1", "tcp://b:1"]
    nodes.learn("tcp://a:1", discovery(1))
    assert nodes.endpoints()[0] == "tcp://a:1"


def test_the_endpoint_that_answered_is_preferred_to_the_configured_one() -> None:
    nodes = KnownNodes(["tcp://forwarded:9"])
    nodes.learn("tcp://forwarded:9", discovery(1))
    assert nodes.endpoint_of(1) == "tcp://forwarded:9"
    assert nodes.endpoint_of(2) == "tcp://10.0.0.2:7201"
    assert nodes.endpoint_of(3) == ""
    assert nodes.endpoints() == ["tcp://forwarded:9", "tcp://10.0.0.2:7201"]
    nodes.mark_silent("tcp://forwarded:9")
    assert nodes.endpoint_of(1) == "tcp://10.0.0.1:7201"


def test_a_member_is_found_by_id_and_by_name() -> None:
    nodes = KnownNodes(["tcp://a:1"])
    nodes.learn("tcp://a:1", discovery(1))
    assert nodes.resolve(2) == nodes.resolve("2") == nodes.resolve("pi2") == 2
    assert nodes.resolve("PI2") == 2
    with pytest.raises(UsageError, match=r"pi7.*1 \(pi1\), 2 \(pi2\)"):
        nodes.resolve("pi7")


def test_capital_letters_matter_only_where_names_differ_in_them() -> None:
    names = ["attic", "Cellar", "pi", "PI"]
    assert [match_name(text, names) for text in ("ATTIC", "cellar", "pi", "PI", "Pi", "x")] == [
        *("attic", "Cellar", "pi", "PI", "Pi", "x")
    ]
