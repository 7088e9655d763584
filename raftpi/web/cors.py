"""The headers that let the pages of a named origin use the gateway (CORS).

https://fetch.spec.whatwg.org/#http-cors-protocol.
"""

from collections.abc import Mapping

PREFLIGHT_HEADERS = {
    b"access-control-allow-methods": b"GET, HEAD, POST, PUT, DELETE",
    b"access-control-allow-headers": b"Authorization, Cache-Control, Content-Type, If-Match, "
    b"If-None-Match, Last-Event-ID, Raftpi-Token, traceparent, tracestate",
    b"access-control-max-age": b"600",
}
EXPOSED = b"Content-Disposition, ETag, Raftpi-Revision, Retry-After, WWW-Authenticate"


def is_preflight(method: str, headers: Mapping[bytes, bytes]) -> bool:
    """Return whether a browser asks if it may send a request. It sends no token with this."""
    return method == "OPTIONS" and b"access-control-request-method" in headers


def response_headers(origin: bytes) -> list[tuple[bytes, bytes]]:
    """Return the headers of every response. `origin` is b"" unless it is a named one."""
    headers = [(b"vary", b"Origin")]
    if origin:
        headers.append((b"access-control-allow-origin", origin))
        headers.append((b"access-control-expose-headers", EXPOSED))
    return headers
