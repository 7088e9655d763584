"""Uses of HTTP that the manual shows, beyond those of the program of the release."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from raftpi.client import Client
from tests.integration.compatibility.user import (
    api,
    has,
    next_event,
    nodes,
    opened,
    status_of,
    text_of,
)

pytestmark = [pytest.mark.slow, pytest.mark.alone, pytest.mark.usefixtures("shared_cluster")]


def test_commands_are_submitted_as_json(client: Client) -> None:
    def submit(**fields: object) -> dict:
        return api("POST", "/client/submit", fields)

    has(submit(op="set", key="json/a", value="1"), outcome="committed", changed=True)
    has(submit(op="cas", key="json/a", old="1", new="2"), changed=True)
    has(submit(op="get", key="json/a"), value="2")
    submit(op="set", key_base64="anNvbi//", value_base64="/g==")
    (item,) = submit(op="list", prefix="json/", after="json/a")["items"]
    has(item, key=None, value=None, value_base64="/g==")
    has(submit(op="del", key="json/a"), changed=True)
    assert [(one.key, one.value) for one in client.list("json/")] == [(b"json/\xff", b"\xfe")]


def test_a_revision_in_the_url_is_a_condition(client: Client) -> None:
    old = client.put("revision", "a")
    assert [status_of("PUT", f"/v1/kv/revision?revision={old}", b"b") for _ in range(2)] == [
        200,
        412,
    ]
    new = client.get("revision").revision
    assert [status_of("DELETE", f"/v1/kv/revision?revision={one}") for one in (old, new)] == [
        412,
        200,
    ]


def test_a_long_poll_on_another_gateway_gets_the_next_value(client: Client) -> None:
    path = f"/v1/kv/poll?after={client.put('poll', '0')}&wait=30s"
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(text_of, "GET", path, at=nodes()[1]["http"])
        client.put("poll", "1")
        assert waiting.result() == "1"


@pytest.mark.soak
def test_a_stream_goes_on_after_its_last_event_and_tells_of_expired_keys(client: Client) -> None:
    seen = client.put("stream/a", "0")
    missed = api("PUT", "/v1/kv/stream/sensor?ttl=2s", b"21.5")["revision"]
    with opened("GET", "/v1/watch?prefix=stream/", Last_Event_ID=str(seen)) as stream:
        assert stream.headers.get_content_type() == "text/event-stream"
        has(next_event(stream, "change"), revision=missed)
        (change,) = next_event(stream, "change")["changes"]
        has(change, key="stream/sensor", deleted=True, expired=True)


def test_a_lock_is_shown_guards_a_transaction_and_is_freed(client: Client) -> None:
    lease = api("POST", "/v1/leases?ttl=1h")["lease"]
    held = api("POST", "/v1/locks/fan", {"lease": lease, "value": "pi1"})
    (listed,) = api("GET", "/v1/locks?prefix=fan")["items"]
    has(listed, name="fan", token=held["token"], lease=lease, value="pi1", waiting=0)
    assert status_of("GET", f"/v1/locks/fan?after={held['request']}&wait=200ms") == 304
    fenced = {
        "conditions": [{"lock": "fan", "token": held["token"]}],
        "operations": [{"op": "set", "key": "fan", "value": "on"}],
        "lease": lease,
    }
    has(api("POST", "/v1/transaction", fenced), count=1)
    assert client.describe_lease(key="fan").id == lease
    assert status_of("PUT", f"/v1/kv/fan?lease={lease}&ttl_s=5", b"off") == 400
    assert api("POST", f"/v1/leases/{lease}/expire")["left_s"] > 3000
    assert status_of("POST", f"/v1/leases/{lease}/renew") == 404
    api("DELETE", f"/v1/leases/{lease}")
    has(api("GET", "/v1/locks/fan"), token=None, waiting=0)


def test_the_dashboard_and_the_checks_for_monitors_answer() -> None:
    assert "<html" in text_of("GET", "/")
    assert status_of("GET", "/readyz/node") == 200
    assert status_of("POST", "/v1/nodes/pi1/identify", {"duration_s": 1}) == 200
