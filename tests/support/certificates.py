"""Self-signed TLS certificates."""

import subprocess
from pathlib import Path

from tests.support.programs import need


def make_certificate(certificate: Path, key: Path, day_count: int) -> None:
    """Write a new key, and a certificate that expires after this number of days."""
    need("openssl")
    words = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pi1"
    options = ("-days", str(day_count), "-keyout", str(key), "-out", str(certificate))
    subprocess.run([*words.split(), *options], check=True, capture_output=True)
