"""Show keys as retained MQTT topics, and write what is sent to TOPIC/set. See docs/MQTT.md.

Run it on every board: `python3 bridge.py raftpi-mqtt.toml`. The one that holds the lock is active.
"""

import asyncio
import json
import logging
import re
import signal
import sys
import threading
import tomllib
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote_to_bytes

import paho.mqtt.client as mqtt
from paho.mqtt.packettypes import PacketTypes

from raftpi.client import AsyncClient, AsyncLock, AsyncWatch, Delete, Offline, Put, WatchEvent
from raftpi.errors import RaftpiError

log = logging.getLogger("bridge")

# Wildcards, and what a broker may refuse in a topic (MQTT 5, 1.5.4): control characters,
# non-characters and surrogates. Here these stand for bytes that are not UTF-8.
PLANE_ENDS = "".join(chr(plane << 16 | end) for plane in range(17) for end in (0xFFFE, 0xFFFF))
UNSAFE = re.compile(f"[%+#\0-\x1f\x7f-\x9f\ud800-\udfff\ufdd0-\ufdef{PLANE_ENDS}]")
MAX_SLASHES = 100  # mosquitto closes the connection at more than 200
REPORT_EVERY_S = 2


@dataclass(frozen=True, kw_only=True)
class Settings:
    """The settings file. raftpi-mqtt.toml explains it."""

    host: str
    prefix: str
    port: int = 0
    user: str = ""
    password: str = ""
    tls: bool = False
    ca_file: str = ""
    topic: str = "raftpi"
    discovery: str = "homeassistant"
    ttl_s: float = 10

    def __post_init__(self) -> None:
        for name, kind in self.__annotations__.items():
            if not isinstance(getattr(self, name), int | float if kind is float else kind):
                raise TypeError(f"{name} must be of the type {kind.__name__}")
        if not self.host or not 0 <= self.port <= 65535 or self.ttl_s <= 0:
            raise ValueError("host is empty, or port or ttl_s is out of range")
        if not self.prefix.endswith("/") or self.prefix.count("/") > MAX_SLASHES:
            raise ValueError(f"prefix must end with /, and have at most {MAX_SLASHES} levels")
        if not all(re.fullmatch(r"[\w-]+", name, re.A) for name in (self.topic, self.discovery)):
            raise ValueError("topic and discovery may only have letters, digits, _ and -")


def topic_of(base: str, key: bytes) -> str:
    """Return the topic of a key. It never ends with /set, so no value is taken for a command."""
    text = key.decode(errors="surrogateescape")
    text = UNSAFE.sub(lambda found: quote(found[0], errors="surrogateescape"), text)
    levels = [level.replace("/", "%2F") for level in text.split("/", MAX_SLASHES)]
    if levels[-1] == "set":
        levels[-1] = "%73et"
    return "/".join([base, *levels])


def key_of(base: str, topic: str) -> bytes:
    """Return the key of a topic: the reverse of `topic_of`."""
    return unquote_to_bytes(topic.removeprefix(f"{base}/"))


def describe(settings: Settings, health: str, roles: dict[str, str]) -> Iterator[tuple[str, str]]:
    """Yield the topics and payloads that describe the cluster, also for Home Assistant."""
    name, states = settings.topic, f"{settings.topic}-cluster"

    def entity(kind: str, path: str, title: str, state: str, **more: str) -> list[tuple[str, str]]:
        label = re.sub(r"[^a-zA-Z0-9-]", lambda found: f"_{ord(found[0]):x}_", path)
        config = {"name": title, "unique_id": f"{name}_{label}", "state_topic": f"{states}/{path}"}
        document = config | more | {"device": {"identifiers": [name], "name": name}}
        topic = f"{settings.discovery}/{kind}/{name}/{label}/config"
        return [(topic, json.dumps(document)), (config["state_topic"], state)]

    status = f"{states}/status"
    yield from entity("sensor", "health", "Health", health, availability_topic=status)
    for board, role in roles.items():
        path = topic_of("role", board.encode())
        yield from entity("sensor", path, f"{board} role", role, availability_topic=status)
    # Without a majority no bridge is active, and the others are unavailable. This one is "off".
    words = {"device_class": "connectivity", "payload_on": "online", "payload_off": "offline"}
    yield from entity("binary_sensor", "status", "Online", "online", **words)


class Broker:
    """One connection to the broker. It is not opened again, for the lock may be lost by then."""

    def __init__(self, settings: Settings, client_id: str = "") -> None:
        self.settings = settings
        self.max_packet_bytes = 2**28 - 1
        self.events: asyncio.Queue[Any] = asyncio.Queue()
        self.ended = threading.Event()
        is_paho_2 = hasattr(mqtt, "CallbackAPIVersion")
        version = [mqtt.CallbackAPIVersion.VERSION2] if is_paho_2 else []
        self.paho = mqtt.Client(
            *version, client_id=client_id, protocol=mqtt.MQTTv5, reconnect_on_failure=False
        )
        loop = asyncio.get_running_loop()

        def hand_over(event: Any) -> None:
            with suppress(RuntimeError):  # the program is ending
                loop.call_soon_threadsafe(self.events.put_nowait, event)

        self.paho.on_connect = lambda _paho, _data, _flags, *answer: hand_over(answer)
        self.paho.on_message = lambda _paho, _data, message: hand_over(message)
        self.paho.on_disconnect = lambda *_: (self.ended.set(), hand_over(None))

    async def connect(self) -> None:
        """Log in. Raises OSError."""
        settings, has_tls = self.settings, self.settings.tls or self.settings.ca_file
        port = settings.port or (8883 if has_tls else 1883)
        # Without this, mosquitto drops retained messages if it has more than about 1,000 to send.
        wishes = mqtt.Properties(PacketTypes.CONNECT)
        wishes.ReceiveMaximum = 65535
        if settings.user:
            self.paho.username_pw_set(settings.user, settings.password)
        try:
            if has_tls:
                self.paho.tls_set(settings.ca_file or None)
            await asyncio.to_thread(self.paho.connect, settings.host, port, 10, properties=wishes)
            self.paho.loop_start()
            reason, limits = await self.receive()
        except OSError as error:
            raise ConnectionError(f"no broker at {settings.host}:{port}: {error}") from error
        if reason != 0:
            raise ConnectionError(f"the broker refuses the user {settings.user!r}: {reason}")
        self.max_packet_bytes = getattr(limits, "MaximumPacketSize", self.max_packet_bytes)

    async def receive(self) -> Any:
        """Return the answer to the login, and then each message. Raises ConnectionError."""
        if (event := await self.events.get()) is None:
            raise ConnectionError("the connection to the broker has ended")
        return event

    async def retain(self, topic: str, payload: bytes) -> None:
        """Set a retained topic. An empty payload removes it."""
        room_bytes = self.max_packet_bytes - len(topic.encode()) - 10
        if len(topic.encode()) > 65535 or room_bytes < 0:
            log.warning("%.200s is left out: the topic is too long", topic)
            return
        if len(payload) > room_bytes:
            log.warning("%.200s is left out: the value is too large for the broker", topic)
            payload = b""
        sent = self.paho.publish(topic, payload, qos=1, retain=True)
        # Wait now and then: only 65,535 messages can be under way.
        while sent.mid % 1000 == 0 and sent.rc == 0:
            if sent.is_published() or self.ended.is_set():
                break
            await asyncio.sleep(0.01)

    def close(self) -> None:
        self.paho.disconnect()


class Bridge:
    """The work of the lock's holder, for the time of one connection to the broker."""

    def __init__(self, settings: Settings, client: AsyncClient, lock: AsyncLock) -> None:
        self.settings, self.client, self.lock = settings, client, lock
        # All bridges have the same client id. So the broker ends the connection of the previous
        # one, and sends its last will, before it accepts this one (MQTT 5, 3.1.4).
        self.broker = Broker(settings, client_id=f"{settings.topic}-bridge")
        self.keys: dict[str, bytes] = {}  # both by topic
        self.cluster: dict[str, bytes] = {}

    async def run(self) -> None:
        """Work until the lock or the connection is lost, and then raise that error."""
        base, discovery, broker = self.settings.topic, self.settings.discovery, self.broker
        will = (f"{base}-cluster/status", "offline", 1, True)
        broker.paho.will_set(*will)
        try:
            await broker.connect()
            # The broker now sends its retained topics, and `serve` will correct them. The options
            # keep our own messages away, and the retain flag on those of others.
            options = mqtt.SubscribeOptions(qos=1, noLocal=True, retainAsPublished=True)
            keys = topic_of(base, self.settings.prefix.encode()) + "#"
            filters = (keys, f"{base}-cluster/#", f"{discovery}/+/{base}/+/config")
            broker.paho.subscribe([(one, options) for one in (*filters, f"{discovery}/status")])
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(self.guard())
                watch = self.client.watch(self.settings.prefix, after=0)
                while not (event := await anext(watch)).is_reset:
                    pass
                await self.show(event)
                await self.report()
                tasks.create_task(self.follow(watch))
                tasks.create_task(self.serve())
                while True:
                    await asyncio.sleep(REPORT_EVERY_S)
                    await self.report()
        finally:
            broker.paho.publish(*will)  # the broker sends no last will after a proper end
            broker.close()

    async def guard(self) -> None:
        await self.lock.wait_lost()
        self.lock.check()

    async def publish(self, topic: str) -> None:
        """Give a topic the payload that it should have now."""
        self.lock.check()
        await self.broker.retain(topic, self.payload_of(topic))

    def payload_of(self, topic: str) -> bytes:
        return self.keys.get(topic) or self.cluster.get(topic, b"")

    async def update(self, known: dict[str, bytes], new: dict[str, bytes], is_all: bool) -> None:
        """Publish the differences. With `is_all`, topics that are not in `new` are removed."""
        gone = dict.fromkeys(known.keys() - new.keys(), b"") if is_all else {}
        for topic, payload in (gone | new).items():
            before = known.pop(topic, b"")
            if payload:
                known[topic] = payload
            if payload != before:
                await self.publish(topic)

    async def show(self, event: WatchEvent) -> None:
        new = {topic_of(self.settings.topic, one.key): one.value or b"" for one in event.changes}
        await self.update(self.keys, new, event.is_reset)
        if event.is_reset:
            log.info("active: read all %d keys below %s", len(new), self.settings.prefix)

    async def follow(self, watch: AsyncWatch) -> None:
        async for event in watch:
            await self.show(event)

    async def report(self) -> None:
        """Publish the role of each board and the health of the cluster."""
        nodes = await self.client.survey()
        if any(not node.name for node in nodes):  # no node has answered
            return
        roles = {node.name: "offline" if isinstance(node, Offline) else node.role for node in nodes}
        has_fault = any(isinstance(node, Offline) or node.needs_person for node in nodes)
        health = "degraded" if has_fault or "leader" not in roles.values() else "ok"
        new = {topic: text.encode() for topic, text in describe(self.settings, health, roles)}
        await self.update(self.cluster, new, is_all=True)

    async def serve(self) -> None:
        """Handle the messages from the broker."""
        while True:
            message = await self.broker.receive()
            if message.topic == f"{self.settings.discovery}/status":
                if message.payload == b"online":  # Home Assistant has started
                    for topic in list(self.cluster):
                        await self.publish(topic)
            elif message.topic.endswith("/set"):
                if not message.retain:
                    await self.write(message.topic.removesuffix("/set"), message.payload)
            elif message.retain and message.payload != self.payload_of(message.topic):
                await self.publish(message.topic)

    async def write(self, topic: str, value: bytes) -> None:
        """Set or delete a key, but only while this bridge holds the lock."""
        base, key = self.settings.topic, key_of(self.settings.topic, topic)
        if not topic.startswith(topic_of(base, self.settings.prefix.encode())):
            log.warning("%.200r is not written: it is not below the prefix", topic)
            return
        try:
            operation = Put(key=key, value=value) if value else Delete(key=key)
            if not await self.client.transaction([operation], conditions=[self.lock.condition]):
                log.warning("%.200r is not written: the lock is lost", topic)
        except RaftpiError as error:
            log.warning("writing %.200r: %s", topic, error)


async def main(settings: Settings) -> None:
    """Wait for the lock and work, again and again."""
    loop, task = asyncio.get_running_loop(), asyncio.current_task()
    assert task is not None
    loop.add_signal_handler(signal.SIGTERM, task.cancel)
    name, pause_s = f"{settings.prefix}{settings.topic}-bridge", 0.0
    async with AsyncClient() as client:
        while True:
            began_s = loop.time()
            try:
                # A board that cannot use the broker does not ask for the lock.
                with closing(Broker(settings)) as probe:
                    await probe.connect()
                log.info("waiting for the lock %s", name)
                async with client.lock(name, settings.ttl_s) as lock:
                    await Bridge(settings, client, lock).run()
            except* (RaftpiError, OSError) as errors:
                pause_s = 1 if loop.time() - began_s > 60 else min(pause_s + 1, 30)
                log.warning("%s; trying again in %d s", errors.exceptions[0], pause_s)
            await asyncio.sleep(pause_s)


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    if len(sys.argv) != 2:
        sys.exit("usage: bridge.py SETTINGS_FILE")
    try:
        chosen = Settings(**tomllib.loads(Path(sys.argv[1]).read_text(encoding="utf-8")))
    except (OSError, TypeError, ValueError) as problem:
        sys.exit(f"{sys.argv[1]}: {problem}")
    try:
        with suppress(asyncio.CancelledError, KeyboardInterrupt):
            asyncio.run(main(chosen))
    except RaftpiError as problem:
        sys.exit(str(problem))
