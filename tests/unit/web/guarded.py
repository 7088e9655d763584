"""The whole gateway with tokens on a simulated cluster, and requests that may stay open."""

import asyncio
import json
from collections.abc import Mapping
from dataclasses import replace
from hashlib import sha256
from pathlib import Path
from urllib.parse import unquote

from starlette.types import Message

from raftpi.system.systemd import Journal
from raftpi.web.access_control import AccessControl
from raftpi.web.application import make_application
from tests.support.fake_cluster import FakeCluster
from tests.unit.web.asgi import scope_of
from tests.unit.web.protected import JournalLines
from tests.unit.web.test_watches import settle

# The role and rights of each user. The token is "secret-" and the name.
USERS = {
    "admin": 'role = "admin"',
    "viewer": 'role = "read"',
    "reader": 'role = "limited"\nread = ["attic/"]',
    "writer": 'role = "limited"\nwrite = ["attic/"]',
    "other": 'role = "limited"\nread = ["cellar/"]\nwrite = ["attic/x/", "garden/"]',
    "nothing": 'role = "limited"',
    "everything": 'role = "limited"\nwrite = ["*"]',
}


class Exchange:
    """A request, and what has arrived of its response."""

    def __init__(self) -> None:
        self.status = 0
        self.headers: dict[str, str] = {}
        self.body = b""
        self.is_complete = False

    @property
    def detail(self) -> str:
        return json.loads(self.body)["detail"]

    async def send(self, message: Message) -> None:
        assert not self.is_complete
        if message["type"] == "http.response.start":
            assert not self.status
            self.status = message["status"]
            for name, text in message["headers"]:
                before = self.headers.get(name.decode())
                self.headers[name.decode()] = (f"{before}, " if before else "") + text.decode()
        else:
            self.body += message["body"]
            self.is_complete = not message.get("more_body")


class GuardedGateway:
    """The application behind the access control, with a token for each of `USERS`."""

    def __init__(self, directory: Path, origins: tuple[str, ...] = ()) -> None:
        self.cluster, self.lines = FakeCluster(), JournalLines()
        self.client = self.cluster.client
        self._path = directory / "tokens.toml"
        self.set_users(USERS)
        config = self.cluster.gateway.config
        config = replace(config, web=replace(config.web, tokens=self._path, origins=origins))
        self.application = make_application(self.cluster.gateway)
        journal = Journal(name="pi1", level="info", handler=self.lines)
        self.app = AccessControl(self.application, config, journal, lambda _: asyncio.sleep(0))
        self.tasks: list[asyncio.Task[None]] = []

    def set_users(self, users: Mapping[str, str]) -> None:
        new = self._path.with_suffix(".new")
        new.write_text(
            "".join(
                f'[[token]]\nname = "{name}"\n{rights}\n'
                f"sha256 = '{sha256(b'secret-' + name.encode()).hexdigest()}'\n"
                for name, rights in users.items()
            )
        )
        new.chmod(0o600)
        new.replace(self._path)

    async def ask(self, user: str, request: str, body: object = None, **headers: str) -> Exchange:
        """Send a request like "GET /path?query", and return when nothing more happens."""
        method, target = request.split(" ")
        path, _, query = target.partition("?")
        data = b"" if body is None else json.dumps(body).encode()
        named = {name.replace("_", "-"): text for name, text in headers.items()}
        named |= {"authorization": f"Bearer secret-{user}"} if user else {}
        named |= {"content-length": str(len(data))} if data else {}
        scope = scope_of(
            method, unquote(path), named, raw_path=path.encode(), query_string=query.encode()
        )
        waiting: list[Message] = [{"type": "http.request", "body": data}]

        async def receive() -> Message:
            if not waiting:
                await asyncio.Event().wait()
            return waiting.pop()

        exchange = Exchange()
        self.tasks.append(asyncio.create_task(self.app(scope, receive, exchange.send)))
        await settle()
        if path == "/" or path.startswith("/static/"):
            await self.tasks[-1]  # starlette looks for the file in a thread
        if self.tasks[-1].done():
            self.tasks[-1].result()
        return exchange
