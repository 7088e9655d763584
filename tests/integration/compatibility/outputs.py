"""Collect the JSON that commands and HTTP give, and describe its fields."""

import json
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from prometheus_client.parser import text_string_to_metric_families

from tests.integration.compatibility.interfaces import describe_json, describe_metrics
from tests.integration.compatibility.user import (
    FAR,
    api,
    as_json,
    command,
    next_event,
    nodes,
    opened,
    running,
    text_of,
)
from tests.support.waiting import wait_for

Documents = Iterator[tuple[str, Any]]
# The node's own series depend on what has happened; metrics.json has all of them.
GATEWAY_SERIES = "raftpi_http_"


def outputs() -> dict[str, Any]:
    """Return the fields of each document, from the cluster in RAFTPI_DIR, which needs --chaos."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        documents = [*_of_keys(folder), *_of_history(folder), *_of_locks(), *_of_http()]
        documents += _of_the_cluster(folder)
    metrics = describe_metrics(text_string_to_metric_families(text_of("GET", "/metrics")))
    return {
        "json": {name: describe_json(document) for name, document in documents},
        "metrics": {name: one for name, one in metrics.items() if name.startswith(GATEWAY_SERIES)},
    }


def _command(name: str, *words: object, **options: Any) -> tuple[str, Any]:
    return f"raftpi {name}", as_json(*name.split(), *words, **options)


def _request(name: str, *body: Any, status: int = 200, **values: object) -> tuple[str, Any]:
    """`name` is a method and a path, in whose braces the `values` are put."""
    return name, api(*name.format(**values).split(), *body, status=status)


def _of_keys(folder: Path) -> Documents:
    yield _command("put", "json/a", "1")
    yield _command("put --ttl 1h", "json/b", "1")
    yield _command("ttl", "json/b")
    yield _command("get", "json/a")
    yield _command("get --stale", "json/a")
    yield _command("cas", "json/a", "1", "2")
    yield _command("list", "json/")
    operations = [{"op": "set", "key": "json/c", "value": "3"}]
    yield _command("txn", given=json.dumps({"operations": operations, "ttl_s": 600}))
    with running("watch", "json/", "--after", "0", "--json") as line:
        yield "raftpi watch", json.loads(line())
    yield _command("backup", folder / "backup.jsonl.gz")
    yield _command("delete", "json/a")
    yield _command("restore --prefix json/", folder / "backup.jsonl.gz")
    yield _command("import", given='{"key": "json/d", "value": "4"}')
    yield _command("delete --prefix", "json/")


def _of_history(folder: Path) -> Documents:
    site = folder / "site"
    site.mkdir()
    (site / "mode").write_text("eco")
    yield _command("import --prefix site/ --dry-run", site)
    yield _command("import --prefix site/", site)
    yield _command("forget", "site/mode")
    for value in ("boost", "off"):
        command("put", "site/mode", value)
    yield _command("revert", "site/mode")
    yield _request("POST /v1/revert/site/mode")
    yield _command("history", "site/mode")
    yield _request("GET /v1/history/site/mode")
    yield _request("POST /v1/forget?prefix=site/")


def _of_locks() -> Documents:
    granted = _request("POST /v1/leases", {"ttl_s": 300})
    lease = granted[1]["lease"]
    requested = _request("POST /v1/locks/json", {"lease": lease, "value": "pi1"})
    yield from (granted, requested)
    yield _request("POST /v1/leases/{lease}/renew", lease=lease)
    yield _request("GET /v1/locks/json")
    yield _request("GET /v1/locks?prefix=json")
    yield _command("locks", "json")
    yield _command("locks --free", "json")
    yield _request("POST /v1/leases/{lease}/expire", lease=lease)
    yield _request(
        "DELETE /v1/locks/json?lease={lease}&request={request}",
        lease=lease,
        request=requested[1]["request"],
    )
    yield _request("DELETE /v1/leases/{lease}", lease=lease)


def _of_http() -> Documents:
    yield _request("POST /client/submit", {"command": "SET json/a 1"})
    yield _request("PUT /v1/kv/json/b?ttl=1h", b"1")
    yield _request("PUT /v1/kv/json/b?revision=0", b"1", status=412)
    for path in ("/client/read/json/a", "/client/leader", "/client/status", "/healthz", "/readyz"):
        yield _request(f"GET {path}")
    for path in ("/v1/kv?prefix=json/", "/v1/ttl/json/b", "/v1/drills"):
        yield _request(f"GET {path}")
    with opened("GET", "/v1/watch?prefix=json/&after=0") as stream:
        yield "event reset", next_event(stream, "reset")
        operations = [{"op": "set", "key": "json/c", "value": "3"}]
        yield _request("POST /v1/transaction", {"operations": operations, "ttl_s": 600})
        yield "event change", next_event(stream, "change")
    yield _request("DELETE /v1/kv/json/b")


def _status_with_stops() -> Any:
    """Return the status if it names the stopped jobs, for which it waits only briefly."""
    status = as_json("status")
    return status if "stopped" in status else None


def _of_the_cluster(folder: Path) -> Documents:
    command("once", "--calendar", FAR, "json", "true")
    yield _command("one-board stop", "json")
    # The cluster needs attention if the temporary folder is in memory.
    yield "raftpi status --compare", as_json("status", "--compare", code=None)["comparison"]
    yield "raftpi status", wait_for(_status_with_stops)
    for name in ("member list", "upgrade status", "upgrade finish"):
        yield _command(name)
    for name in ("version", "chaos", "cluster start", "sim --seed 1 --faults 1"):
        yield _command(name)
    yield _command("identify", "pi2", "--for", "0.1")
    yield _command("transfer", "pi2")
    yield _command(
        "keys make", folder / "keys", "--config", nodes()[0]["config"], "--admin", "anna"
    )
    yield _command("keys show", folder / "keys")
    yield _command("keys new", folder / "new.key")
    yield _command("web-token", "anna", "--admin", "--file", folder / "tokens.toml")
    yield _command("cluster stop", "3")
    yield _command("fsck", nodes()[2]["data"])
    command("cluster", "start")
