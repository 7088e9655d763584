"""A gateway that needs tokens, and the login to its dashboard."""

import re
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from starlette.responses import HTMLResponse

from raftpi.client import Client
from raftpi.config.file import load_config
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.web.tokens import add_token
from tests.integration.browser.visit import Visit
from tests.support.ports import free_port
from tests.support.waiting import wait_until
from tests.unit.web.server_thread import ServerThread


@dataclass
class Site:
    """One more gateway of the cluster, with tokens, and the page that it names as an origin."""

    url: str
    page_url: str
    tokens: Path
    token: str
    client: Client


@contextmanager
def token_gateway(cluster: LocalCluster, tmp_path: Path) -> Iterator[Site]:
    """Run the gateway. At the end, delete all keys."""
    page = ServerThread(HTMLResponse("<!doctype html><title>Attic</title>"))
    page_url = "http://{}:{}/".format(*page.address)
    tokens, config = tmp_path / "tokens.toml", tmp_path / "raftpi.toml"
    token = add_token(tokens, "attic", "limited", read=["set-points/"], write=["attic/"])
    port = free_port()
    web = f'[web]\nlisten = "127.0.0.1:{port}"\ntokens = "{tokens}"\norigins = ["{page_url}"]\n'
    text = re.sub(r"\[web\]\n(\w.*\n)*", "", Path(cluster.node(1).config).read_text())
    config.write_text(f"{text}\n{web}")

    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with (
        Client([member.client for member in load_config(config).members]) as client,
        subprocess.Popen([sys.executable, "-m", "raftpi", "web", "--config", config]) as gateway,
    ):
        try:
            wait_until(is_listening, "the gateway listens")
            yield Site(f"http://127.0.0.1:{port}/", page_url, tokens, token, client)
        finally:
            gateway.terminate()
            page.close()
            client.delete_prefix("", allow_empty=True)


def log_in(visit: Visit, token: str) -> None:
    visit.page.get_by_label("Token").fill(token)
    visit.page.get_by_role("button", name="Log in").click()
