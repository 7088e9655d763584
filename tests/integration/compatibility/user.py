"""Use today's command and HTTP as a user's script does."""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from http.client import HTTPResponse
from pathlib import Path
from typing import Any
from unittest import mock
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

from tests.support.waiting import WaitTimeout, wait_until

PATIENCE_S = 60
RAFTPI = (sys.executable, "-m", "raftpi")
# The calendar of a job that has only one period.
FAR = "2199-01-01 03:00"


def same(found: object, wanted: object) -> None:
    """Assert equality, with both values in the message also where pytest does not run."""
    assert found == wanted, f"{found!r}, not {wanted!r}"


def has(found: dict[str, Any], **wanted: object) -> None:
    """Assert these fields of a JSON object, which may have more."""
    same({name: found.get(name, "missing") for name in wanted}, wanted)


def soon(function: Callable[[], object], wanted: object, limit_s: float = PATIENCE_S) -> None:
    """Wait until `function` returns `wanted`. Meanwhile its file or its server may be missing."""
    found: object = None

    def is_reached() -> bool:
        nonlocal found
        try:
            found = function()
        except OSError as error:
            found = error
        return found == wanted

    with contextlib.suppress(WaitTimeout):
        wait_until(is_reached, timeout_s=limit_s, poll_s=0.1)
    same(found, wanted)


def command(
    *words: object,
    code: int | None = 0,
    given: str = "",
    before: Sequence[str] = (),
    **options: Any,
) -> str:
    """Return the output of `BEFORE raftpi WORDS`. It must end with `code`, unless that is None."""
    line = [*before, *RAFTPI, *map(str, words)]
    done = subprocess.run(
        line, input=given, capture_output=True, text=True, timeout=3 * PATIENCE_S, **options
    )
    assert code in (None, done.returncode), done
    return done.stdout.strip()


def as_json(*words: object, **options: Any) -> Any:
    """Return what `raftpi WORDS --json` prints."""
    return json.loads(command(*words, "--json", **options))


@contextlib.contextmanager
def running(*words: object) -> Iterator[Callable[[], str]]:
    """Run a command that does not end, and give a function that returns its next line."""
    line = [*RAFTPI, *map(str, words)]
    with subprocess.Popen(line, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield lambda: process.stdout.readline().rstrip("\n")
        finally:
            process.terminate()


@contextlib.contextmanager
def running_cluster(*options: str) -> Iterator[Path]:
    """Run a local cluster, and name its folder in RAFTPI_DIR."""
    with tempfile.TemporaryDirectory() as folder:
        directory = Path(folder, "cluster")
        with mock.patch.dict(os.environ, RAFTPI_DIR=str(directory)):
            try:
                command("cluster", "start", "--timeout", PATIENCE_S, *options)
                yield directory
            finally:
                command("cluster", "stop")


def nodes() -> list[dict[str, Any]]:
    """Return the endpoints and paths of each node of the cluster in RAFTPI_DIR."""
    return json.loads(Path(os.environ["RAFTPI_DIR"], "cluster.json").read_bytes())["nodes"]


def opened(
    method: str, path: str, body: bytes | dict | None = None, *, at: str = "", **headers: str
) -> HTTPResponse | HTTPError:
    """Return the response of the gateway with the URL `at`, by default that of the first node."""
    data = json.dumps(body).encode() if isinstance(body, dict) else body
    names = {name.replace("_", "-"): value for name, value in headers.items()}
    request = Request((at or nodes()[0]["http"]) + path, data, names, method=method)
    try:
        return build_opener(ProxyHandler({})).open(request, timeout=PATIENCE_S)
    except HTTPError as error:
        return error


def status_of(*request: Any, **options: str) -> int:
    """Return the status code of the response. The arguments are those of `opened`."""
    with opened(*request, **options) as response:
        return response.status


def text_of(*request: Any, status: int = 200, **options: str) -> str:
    """Return the body of the response, which must have this status code."""
    with opened(*request, **options) as response:
        text = response.read().decode()
        assert response.status == status, (request, response.status, text)
        return text


def api(*request: Any, **options: Any) -> Any:
    """Return the JSON of the response."""
    return json.loads(text_of(*request, **options))


def next_event(stream: HTTPResponse | HTTPError, kind: str) -> Any:
    """Return the data of the next server-sent event of this kind."""
    next(line for line in stream if line.strip() == f"event: {kind}".encode())
    return json.loads(next(line for line in stream if line.startswith(b"data:"))[5:])
