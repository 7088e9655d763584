"""The gateway uses a renewed certificate without a restart."""

import asyncio
import signal
import ssl
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import pytest

from raftpi.config.file import load_config
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.system.systemd import Journal
from raftpi.web import certificate, server
from tests.support.certificates import make_certificate
from tests.support.ports import free_port
from tests.unit.web.protected import JournalLines


def test_a_renewed_certificate_is_used_unless_its_key_is_wrong(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(certificate, "RELOAD_S", 0.01)
    monkeypatch.setattr(server, "FIRST_STATUS_S", 0)
    monkeypatch.setattr("gc.freeze", lambda: None)
    handlers = {}
    pem, key, new_key = (tmp_path / name for name in ("web.pem", "web.key", "new.key"))
    make_certificate(pem, key, 1)
    path, port = Path(LocalCluster.create(tmp_path / "c", nodes=1).node(1).config), free_port()
    config, lines = load_config(path), JournalLines()
    listen = server.parse_listen(f"127.0.0.1:{port}")
    web = replace(config.web, certificate=pem, certificate_key=key, listen=listen)

    async def served_after(line: str) -> str:
        async with asyncio.timeout(30):
            while not any(line in text for text in lines.texts):
                await asyncio.sleep(0.01)
        return await asyncio.to_thread(ssl.get_server_certificate, ("127.0.0.1", port))

    async def scenario() -> None:
        gateway = server.open_gateway(replace(config, web=web), path)
        journal = Journal(name="pi1", level="info", handler=lines)
        serving = asyncio.create_task(server._serve(gateway, config, journal))
        try:
            first = await served_after("listens")
            make_certificate(pem, new_key, 90)
            assert await served_after("keeps its certificate") == first
            new_key.replace(key)
            assert await served_after("reloaded its certificate") == pem.read_text() != first
        finally:
            handlers[signal.SIGTERM](signal.SIGTERM, None)
            await serving
            await gateway.close()

    with patch("signal.signal", handlers.__setitem__):
        asyncio.run(scenario())
