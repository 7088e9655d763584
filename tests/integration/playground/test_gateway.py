"""The gateway of the page with three nodes, without a browser."""

import asyncio
import json
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from playground.python.gateway import PageGateway, PageStatuses
from tests.integration.playground.test_board import CONFIG, JsBytes, Page, PageHost
from tests.support.fake_feeds import Clock, make_status

WAIT_S = 20


class GatewayHost:
    """What gateway-worker.js does: it brings requests to the nodes."""

    def __init__(self, page: Page) -> None:
        self._page = page
        self.closed: list[int] = []

    def send_request(self, client: int, node_id: int, frame: bytes) -> None:
        board, data = self._page.boards.get(node_id), JsBytes(frame)
        if board is not None:
            self._page.to(node_id, board, lambda board: board.receive_request(str(client), data))

    def close_client(self, client: int) -> None:
        self.closed.append(client)


class Visitor:
    """Uses the gateway as the page does."""

    def __init__(self, gateway: PageGateway, page: Page, host: GatewayHost) -> None:
        self.gateway, self.page, self.host = gateway, page, host

    async def ask(
        self, method: str, path: str, body: object = None, **headers: str
    ) -> tuple[int, Any]:
        """Send a request, and return the status and the JSON of the response."""
        data = body if isinstance(body, bytes) else json.dumps(body or {}).encode()
        named = {name.replace("_", "-"): text for name, text in headers.items()}
        status, received, response = await self.gateway.respond(method, path, named, JsBytes(data))
        is_json = "json" in received.get("content-type", "")
        return status, json.loads(response) if is_json else response

    async def until(self, is_reached: Callable[[], Awaitable[bool]]) -> None:
        async with asyncio.timeout(WAIT_S):
            while not await is_reached():
                await asyncio.sleep(0.02)

    async def is_ready(self) -> bool:
        return (await self.ask("GET", "/readyz"))[0] == 200


def with_gateway(
    scenario: Callable[[Visitor], Awaitable[None]], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Run `scenario` with a gateway and three nodes, all in this thread."""
    page = Page()
    publish = PageHost.publish

    async def run() -> None:
        host = GatewayHost(page)
        gateway = PageGateway(CONFIG, host)

        def reply(node: PageHost, channel: str, frame: bytes) -> None:
            gateway.receive_reply(int(channel), node._node_id, JsBytes(frame))

        def publish_to_all(node: PageHost, status: bytes) -> None:
            publish(node, status)
            gateway.receive_status(node._node_id, JsBytes(status))

        monkeypatch.setattr(PageHost, "send_reply", reply)
        monkeypatch.setattr(PageHost, "publish", publish_to_all)

        async def run_nodes() -> None:
            while True:
                page.step()
                await asyncio.sleep(0)

        page.start(1, 2, 3)
        nodes = asyncio.create_task(run_nodes())
        visitor = Visitor(gateway, page, host)
        await visitor.until(visitor.is_ready)
        await scenario(visitor)
        nodes.cancel()

    asyncio.run(run())


def test_the_page_may_read_and_write_everything(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario(visitor: Visitor) -> None:
        ask = visitor.ask
        status, written = await ask("POST", "/client/submit", {"command": "SET a 1"})
        assert (status, written["outcome"], written["voters"]) == (200, "committed", 3)
        photo = bytes(range(256))
        assert (await ask("PUT", "/v1/kv/b%2Fphoto%ff", photo))[0] == 200
        assert await ask("GET", "/v1/kv/b/photo%ff") == (200, photo)
        _, listed = await ask("GET", "/v1/kv?prefix=b%2F")
        assert [item["key_base64"] for item in listed["items"]] == ["Yi9waG90b/8="]
        assert (await ask("PUT", "/v1/kv/a", b"2", If_None_Match="*"))[0] == 412
        leader = visitor.page.leader()
        visitor.page.end(leader)
        visitor.gateway.node_ended(leader)
        assert await ask("GET", "/v1/kv/a") == (200, b"1")

        async def is_offline() -> bool:
            return not (await ask("GET", "/client/status"))[1]["nodes"][leader - 1]["online"]

        await visitor.until(is_offline)

    with_gateway(scenario, monkeypatch)


def test_the_page_receives_events_until_it_ends_them(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario(visitor: Visitor) -> None:
        events: list[tuple[str, Any]] = []
        end = visitor.gateway.subscribe(lambda name, data: events.append((name, json.loads(data))))

        async def has_both() -> bool:
            return {"past", "cluster"} <= {name for name, _ in events}

        await visitor.until(has_both)
        [cluster, *_] = [data for name, data in events if name == "cluster"]
        assert (cluster["leader"], cluster["chaos"]) == (visitor.page.leader(), True)
        assert cluster["can"] == {"write": True, "break": True, "backup": False}
        end()
        await asyncio.sleep(0)
        events.clear()
        visitor.page.end(2)
        visitor.gateway.node_ended(2)
        await asyncio.sleep(0.3)
        assert events == []

    with_gateway(scenario, monkeypatch)


def test_the_page_sees_keys_and_locks(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario(visitor: Visitor) -> None:
        rows: dict[str, Any] = {}

        def on_event(name: str, data: str) -> None:
            for row in json.loads(data)["rows"] if name in ("keys", "locks") else ():
                rows[row["name"]] = row

        end = visitor.gateway.subscribe(on_event)
        operations = [{"op": "set", "key": "sensor", "value": "21"}]
        written = await visitor.ask(
            "POST", "/v1/transaction", {"operations": operations, "ttl_s": 60}
        )
        assert written[0] == 200, written
        lease = written[1]["lease"]
        assert (await visitor.ask("POST", "/v1/locks/heater", {"lease": lease}))[1]["token"]

        async def has_both() -> bool:
            return {"sensor", "heater"} <= rows.keys()

        await visitor.until(has_both)
        assert rows["sensor"]["value"] == "21"
        assert await visitor.ask("GET", "/v1/kv/sensor?after=0") == (200, b"21")
        end()

    with_gateway(scenario, monkeypatch)


def test_the_page_can_start_and_end_a_drill(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario(visitor: Visitor) -> None:
        status, started = await visitor.ask("POST", "/v1/drills", {"drill": "slow-disk"})
        assert (status, started["phase"]) == (202, "before"), started
        assert (await visitor.ask("DELETE", "/v1/drills/current"))[0] == 200

        async def has_ended() -> bool:
            _, drill = await visitor.ask("GET", "/v1/drills/current")
            return bool(drill["phase"] == "ended")

        await visitor.until(has_ended)
        assert visitor.host.closed == [2]

    with_gateway(scenario, monkeypatch)


def test_a_node_is_connected_while_its_statuses_arrive() -> None:
    clock = Clock()
    closed: list[PageStatuses] = []
    statuses = PageStatuses(closed.append, clock)
    assert not statuses.connected(1)
    for node_id in (1, 2):
        statuses.add(make_status(node_id))
    assert statuses.read() == {node_id: make_status(node_id) for node_id in (1, 2)}
    assert statuses.read() == {}
    statuses.disconnect(2)
    assert (statuses.connected(1), statuses.connected(2)) == (True, False)
    clock.now_us += 2_000_000
    assert not statuses.connected(1)
    statuses.close()
    assert closed == [statuses]


def test_the_delay_of_the_gateway_is_no_silence_of_a_node() -> None:
    clock = Clock()
    statuses = PageStatuses(lambda closed: None, clock)
    statuses.add(make_status(1))
    statuses.read()
    seen = []
    for _ in range(4):
        clock.now_us += 6_000_000
        seen.append((list(statuses.read()), statuses.connected(1)))
    assert seen == [([1], True)] * 3 + [([], False)]
