"""A program against the public Python, the command and the HTTP interface of the release 9fcdb11e.

It uses what is new since 814cf27c: `update`, the arguments of `acquire`, gevent, `raftpi show`, the
default cluster and a changed timing. It also starts a node and a gateway, from access.zip.

`python program.py DIR` runs against the cluster in DIR, which was made by
`raftpi cluster start --dir DIR`. It fails at the first thing that no longer works. At the end it
prints, as JSON, the documents that commands and HTTP gave it. It must work with every later
version, so it never changes, except for additions.
"""

# ruff: noqa: E501, TID251

import asyncio
import contextlib
import gzip
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import zipfile
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from pathlib import Path

from raftpi.client import AsyncClient, Client, Offline, to_json
from raftpi.errors import LockTaken, PermissionDenied, Unavailable, UsageError

PATIENCE_S = 60
RAFTPI = (sys.executable, "-m", "raftpi")
here = Path(__file__).resolve().parent
os.environ["RAFTPI_DIR"] = sys.argv[1]
nodes = json.loads(Path(sys.argv[1], "cluster.json").read_text())["nodes"]
gateway = nodes[0]["http"].split("//")[-1].strip("/")
documents = {}

GREENLETS = """
from gevent import monkey; monkey.patch_all()
import gevent
from raftpi.client import Client
def work():
    with client.lock("v3/green", 60):
        print("in"); gevent.sleep(0.05); print("out")
with Client(timeout_s=60) as client:
    gevent.joinall([gevent.spawn(work) for _ in range(3)], raise_error=True)
"""


def same(found, wanted):
    assert found == wanted, f"{found!r}, not {wanted!r}"


@contextlib.contextmanager
def raises(wanted, text=""):
    try:
        yield
    except wanted as error:
        same(text in str(error), True)
    else:
        raise AssertionError(f"no {wanted.__name__}")


def noted(name, text):
    """Return a JSON document, and keep it for the output."""
    document = json.loads(text)
    documents.setdefault(name, []).append(document)
    return document


def command(*words, code=0, program=RAFTPI, **options):
    done = subprocess.run(
        [*program, *map(str, words)],
        input="",
        capture_output=True,
        text=True,
        timeout=3 * PATIENCE_S,
        **options,
    )
    assert done.returncode == code, done
    return done.stdout.strip()


@contextlib.contextmanager
def running(*words):
    with subprocess.Popen(
        [*RAFTPI, *map(str, words)], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
    ) as one:
        try:
            yield one
        finally:
            one.terminate()


def http(method, path, body=None, headers=(), *, at=gateway):
    with contextlib.closing(HTTPConnection(at, timeout=PATIENCE_S)) as connection:
        connection.request(method, path, body, dict(headers))
        return connection.getresponse().status


def page(path):
    with contextlib.closing(HTTPConnection(gateway, timeout=PATIENCE_S)) as connection:
        connection.request("GET", path)
        return connection.getresponse().read().decode()


def soon(function, wanted):
    for _ in range(PATIENCE_S * 2):
        with contextlib.suppress(ConnectionError):
            if function() == wanted:
                break
        time.sleep(0.5)
    same(function(), wanted)


def add_one(entry):
    return to_json(entry.json() + 1 if entry else 1)


def updates(client):
    same(to_json({"küche": (21.5, None)}), '{"küche":[21.5,null]}'.encode())
    same(to_json({"b": {1}, "a": 0}, sort_keys=True, default=list), b'{"a":0,"b":[1]}')
    for wrong in (float("nan"), {1}):
        with raises(UsageError):
            to_json(wrong)

    same(client.update("v3/count", lambda entry: entry), None)
    same(
        client.update(key="v3/count", function=add_one, timeout_s=PATIENCE_S),
        client.get("v3/count"),
    )
    with ThreadPoolExecutor(4) as pool:
        same(
            sorted(pool.map(lambda _: client.update("v3/count", add_one).json(), range(12))),
            list(range(2, 14)),
        )
    before = client.get("v3/count")
    same(client.update("v3/count", lambda entry: entry), before)
    with raises(ZeroDivisionError):
        client.update("v3/count", lambda entry: 1 / 0)
    with raises(Unavailable):
        client.update("v3/count", lambda entry: time.sleep(1.1) or "late", timeout_s=1)
    same(client.get("v3/count"), before)

    def overtaken_once(entry):
        if entry == before:
            client.put("v3/count", "100")
        return add_one(entry)

    same(client.update("v3/count", overtaken_once).json(), 101)
    client.update("v3/short", add_one, ttl_s=600)
    same(client.ttl("v3/short").ttl_s, 600)
    same(
        (client.update("v3/short", lambda entry: "text").text, client.ttl("v3/short").ttl_s),
        ("text", None),
    )
    with client.lease(60) as lease:
        client.update("v3/leased", add_one, lease=lease)
        same(client.describe_lease(key="v3/leased").id, lease.id)


def locks(client):
    other = client.lock("v3/lock", 60, wait_s=0)
    with client.lock("v3/lock", 60) as lock:
        same(
            (other.acquire(blocking=False), other.acquire(False), other.acquire(timeout=0.2)),
            (False, False, False),
        )
        same((lock.acquire(blocking=False), lock.is_held), (False, True))
        with raises(LockTaken):
            other.acquire()
        with raises(UsageError):
            other.acquire(blocking=False, timeout=1)
    same(other.acquire(True, PATIENCE_S), True)
    other.release()
    same((other.acquire(blocking=False), other.token > lock.token), (True, True))
    other.release()
    same(command("-c", GREENLETS, program=[sys.executable]).split(), ["in", "out"] * 3)


async def from_asyncio():
    async with AsyncClient(timeout_s=PATIENCE_S) as client:
        entries = await asyncio.gather(
            *(client.update("v3/async", add_one, ttl_s=600) for _ in range(5))
        )
        same(sorted(entry.json() for entry in entries), [1, 2, 3, 4, 5])
        other = client.lock("v3/async", 60)
        async with client.lock("v3/async", 60):
            same(
                (await other.acquire(blocking=False), await other.acquire(timeout=0.2)),
                (False, False),
            )
        same(await other.acquire(timeout=PATIENCE_S), True)
        await other.release()
        same(
            [one.id for one in await client.survey(silence_s=PATIENCE_S, others_s=PATIENCE_S)],
            [1, 2, 3],
        )


def from_the_command(client):
    for one in client.survey(silence_s=PATIENCE_S, others_s=PATIENCE_S):
        same(
            (one.configured_timing, type(one.data_in_memory), one.replaced_clusters),
            (one.timing, bool, ()),
        )
    fields = {"configured_timing", "data_in_memory", "not_ready", "replaced_clusters"}
    same(any(fields <= set(one) for one in json.loads(command("status", "--json"))["nodes"]), True)
    same("--progress" in command("sim", "--help"), True)
    command("show", "--help")
    with running("show", "--json", "--timeout", PATIENCE_S) as show:
        same(type(noted("show", show.stdout.readline())["text"]), str)


def over_http(client):
    same([http("PUT", "/v1/kv/v3/http?revision=0", value) for value in "ab"], [200, 412])
    old = client.get("v3/http").revision
    same([http("PUT", f"/v1/kv/v3/http?revision={old}", value) for value in "cd"], [200, 412])
    same(http("DELETE", f"/v1/kv/v3/http?revision={old}"), 412)
    # A condition holds or is refused. This release refuses these with 400.
    body = '{"operations": [{"op": "set", "key": "v3/http", "value": "e"}]}'
    same(http("POST", "/v1/transaction", body, {"If-Match": f'"{old}"'}) in (400, 412), True)
    for query in (f"cas={old}", "prevValue=a", "nx"):
        same(http("PUT", f"/v1/kv/v3/http?{query}", "f") in (400, 412), True)
    entry = client.get("v3/http")
    same(
        (
            entry.text,
            http("DELETE", f"/v1/kv/v3/http?revision={entry.revision}"),
            client.get("v3/http"),
        ),
        ("c", 200, None),
    )


def default_cluster(top):
    """The client key in ~/.config/raftpi names the cluster if nothing else does. This only reads."""
    if Path("/etc/raftpi/raftpi.toml").exists():
        print("not tried: ~/.config/raftpi, because this is a board", file=sys.stderr)
        return
    (top / "home/.config/raftpi").mkdir(parents=True)
    for name in ("client.key", "trusted.toml"):
        shutil.copy(top / name, top / "home/.config/raftpi")
    env = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("RAFTPI_", "PYTEST_"))
    }
    env["HOME"] = str(top / "home")
    same(command("get", "log/mode", "--timeout", PATIENCE_S, env=env, cwd=top), "boost")
    reader = "from raftpi.client import Client\nwith Client(timeout_s=60) as client: print(client.get('log/mode').text)"
    same(command("-c", reader, program=[sys.executable], env=env, cwd=top), "boost")
    for more in ({"RAFTPI_DIR": ""}, {"PYTEST_CURRENT_TEST": "a test"}):
        command("get", "log/mode", env=env | more, cwd=top, code=2)


def unpack_access(top):
    """Unpack the files of the single node, with free ports. Return the port of its gateway."""
    with contextlib.ExitStack() as stack:
        ports = {
            old: stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
            for old in range(18761, 18765)
        }
    with zipfile.ZipFile(here / "access.zip") as archive:
        for name in archive.namelist():
            Path(archive.extract(name, top)).chmod(0o600)
    for path in (top / "raftpi.toml", top / "trusted.toml"):
        text = path.read_text().replace("@DIR@", str(top))
        for old, new in ports.items():
            text = text.replace(f"127.0.0.1:{old}", f"127.0.0.1:{new}")
        path.write_text(text)
    return ports[18764]


def own_node(top):
    """A node with the stored settings and keys, made from the stored backup. Its timing is changed."""
    port = unpack_access(top)
    del os.environ["RAFTPI_DIR"]
    config = top / "raftpi.toml"
    command("member", "list", "--config", config, "--timeout", 1, code=4)
    command("member", "sync", "--dry-run", "--config", config, "--timeout", 1, code=4)
    with Client(key=top / "client.key") as admin:
        same(
            [(type(one), type(one.reason)) for one in admin.survey(silence_s=0.5)], [(Offline, str)]
        )

    alone = config.read_text()
    config.write_text(
        alone + '\n[[member]]\nid = 2\nname = "pi2"\npeer = "tcp://127.0.0.2:18761"\n'
        'client = "tcp://127.0.0.2:18762"\nstatus = "tcp://127.0.0.2:18763"\n'
    )
    command("restore", top / "backup.jsonl.gz", "--config", config, "--lost", "pi2")
    config.write_text(alone.replace('"wired"', '"wifi"'))
    head = json.loads(gzip.decompress((top / "backup.jsonl.gz").read_bytes()).splitlines()[0])
    renewed = command("web-token", "attic", "--config", config)

    def ask(method, key):
        return http(
            method,
            f"/v1/kv/{key}",
            headers={"Authorization": f"Bearer {renewed}"},
            at=f"127.0.0.1:{port}",
        )

    with (
        running("node", "--config", config),
        running("web", "--config", config),
        Client(key=top / "client.key", timeout_s=PATIENCE_S) as admin,
        Client(key=top / "attic.key", timeout_s=PATIENCE_S) as attic,
    ):
        same(admin.get("log/json").json(), {"küche": [21.5, None]})
        (node,) = admin.status()
        same((node.timing, node.configured_timing), ("wifi", "wifi"))
        same(set(node.replaced_clusters), {head["cluster_id"], *head["replaced_clusters"]})
        same({"keys", "rights"} <= set(node.access), True)
        same(attic.update("sensors/attic/count", add_one).json(), 1)
        with raises(PermissionDenied, "pi1"):
            attic.update("set-points/attic", add_one)
        default_cluster(top)
        soon(lambda: ask("PUT", "sensors/attic/t"), 200)
        same(ask("GET", "log/mode"), 403)
        (top / "web-tokens.toml").unlink()
        soon(lambda: ask("GET", "sensors/attic/t"), 401)


with Client(timeout_s=PATIENCE_S) as shared:
    shared.delete_prefix("v3/")
    updates(shared)
    locks(shared)
    asyncio.run(from_asyncio())
    from_the_command(shared)
    over_http(shared)
with tempfile.TemporaryDirectory() as name:
    own_node(Path(name))
documents["openapi"] = json.loads(page("/openapi.json"))
documents["metrics"] = page("/metrics")
print(json.dumps(documents))
