"""An HTTP server that appends each request to a file. As a program: receiver HOST PORT FILE."""

import json
import sys
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import TCPServer

from tests.support.growing_file import complete_lines


def server(host: str, port: int, log: Path) -> TCPServer:
    """Return the server. It answers a path like /503 with that status, and others with 200."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
            request = {"path": self.path, "body": body, "login": self.headers["Authorization"]}
            with log.open("a") as file:
                file.write(json.dumps([self.command, request]) + "\n")
            self.send_response_only(int(self.path[1:]) if self.path[1:].isdigit() else 200)
            self.end_headers()
            self.wfile.write(b"OK (not found)" if self.path == "/unknown" else b"OK")

        def do_GET(self):
            self.do_POST()

    log.touch()
    return TCPServer((host, port), Handler)


@contextmanager
def receiving(log: Path):
    """Run the server on the loopback interface, and yield its URL."""
    with server("127.0.0.1", 0, log) as running:
        threading.Thread(target=running.serve_forever, args=(0.01,)).start()
        try:
            yield f"http://127.0.0.1:{running.server_address[1]}"
        finally:
            running.shutdown()


def requests(log: Path, method: str = "POST") -> list[dict]:
    """Return the requests with this method."""
    return [one for used, one in map(json.loads, complete_lines(log)) if used == method]


if __name__ == "__main__":
    server(sys.argv[1], int(sys.argv[2]), Path(sys.argv[3])).serve_forever()
