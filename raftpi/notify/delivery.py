"""Deliver messages and heartbeats. A failure is returned as a text that contains no secret."""

import base64
import subprocess
import threading
from contextlib import closing
from urllib.parse import unquote_to_bytes, urlsplit

from raftpi.notify.settings import Settings
from raftpi.system.shell_command import run_shell

TIMEOUT_S = 30
# ntfy turns a message of more than 4,096 bytes into an attachment (docs.ntfy.sh/publish).
TEXT_LIMIT_BYTES = 4000
# healthchecks.io answers a wrong UUID with this text, and with status 200.
UNKNOWN_CHECK = b"OK (not found)"
# How services answer that want JSON or a form.
WRONG_BODY = (400, 415, 422)
APPRISE_HINT = (
    "a service that takes no plain text, such as Discord or Gotify, needs `apprise` as the "
    "command: see docs/MONITORING.md"
)


class NotSent(str):
    """A failure after which the text has certainly not arrived."""

    __slots__ = ()


def send_message(settings: Settings, text: str) -> dict[str, str]:
    """Send a text to each destination. Return the failure of each by its setting, or ""."""
    body = f"{text}\n".encode(errors="replace")
    if len(body) > TEXT_LIMIT_BYTES:
        start = body[:TEXT_LIMIT_BYTES].decode(errors="ignore")
        body = f"{start}…\nFor the rest, run: raftpi status --check\n".encode()
    results = {"url": _request(settings.url, body)} if settings.url else {}
    return results | ({"command": _run(settings.command, body)} if settings.command else {})


def send_heartbeat(settings: Settings) -> dict[str, str]:
    """Call the heartbeat URL with GET, if there is one. The result is like `send_message`'s."""
    url = settings.heartbeat_url
    return {"heartbeat_url": _request(url, None)} if url else {}


def failures(results: dict[str, str]) -> str:
    """Return the failures among these results as one line."""
    return "; ".join(f"{name}: {failure}" for name, failure in results.items() if failure)


def _request(url: str, body: bytes | None) -> str:
    # The timeout of a socket limits each read, but neither their sum nor the name server.
    results: list[str] = []
    connected = threading.Event()
    thread = threading.Thread(
        target=lambda: results.append(_exchange(url, body, connected)), daemon=True
    )
    thread.start()
    thread.join(TIMEOUT_S)
    failure = results[0] if results else f"no answer in {TIMEOUT_S} s"
    return failure if connected.is_set() else NotSent(failure)


def _exchange(url: str, body: bytes | None, connected: threading.Event) -> str:
    # Most runs send nothing, and these imports are slow.
    import http.client
    import ssl

    # urllib would follow a redirect without the body, and report success.
    parts = urlsplit(url)
    headers = {"User-Agent": "raftpi", "Content-Type": "text/plain; charset=utf-8"}
    login, _, host = parts.netloc.rpartition("@")
    if login:
        headers["Authorization"] = f"Basic {base64.b64encode(unquote_to_bytes(login)).decode()}"
    target = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    kind = http.client.HTTPSConnection if parts.scheme == "https" else http.client.HTTPConnection
    try:
        # If one address of the server is silent, there must be time for the next.
        with closing(kind(host, timeout=TIMEOUT_S / 4)) as connection:
            connection.connect()
            connected.set()
            connection.sock.settimeout(2 * TIMEOUT_S)
            connection.request("GET" if body is None else "POST", target, body, headers)
            with connection.getresponse() as reply:
                if reply.status // 100 == 3:
                    return f"HTTP status {reply.status}, a redirect; use the final URL"
                if reply.status in WRONG_BODY and body is not None:
                    return f"HTTP status {reply.status}; {APPRISE_HINT}"
                if reply.status // 100 != 2:
                    return f"HTTP status {reply.status}"
                is_unknown = body is None and reply.read(len(UNKNOWN_CHECK)) == UNKNOWN_CHECK
                return "the server does not know this URL" if is_unknown else ""
    except ssl.SSLCertVerificationError:
        return "the server's certificate is not trusted, or the board's date is wrong"
    except (OSError, ValueError, http.client.HTTPException) as error:
        return getattr(error, "strerror", None) or type(error).__name__


def _run(command: str, body: bytes) -> str:
    try:
        code = run_shell(command, TIMEOUT_S, standard_input=body, stdout=subprocess.DEVNULL)
    except subprocess.TimeoutExpired:
        return f"not finished in {TIMEOUT_S} s"
    except OSError as error:
        return str(error.strerror)
    return f"exit code {code}" if code else ""
