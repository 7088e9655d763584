"""The Python versions of boards that this machine has, and the packages of Debian for them."""

import subprocess
import sys
from pathlib import Path

# The versions that apt installs on Raspberry Pi OS bookworm (Python 3.11) and trixie (3.13).
BOOKWORM = (
    *("pyzmq==24.0.1", "msgpack==1.0.3", "gpiozero==1.6.2"),
    *("starlette==0.26.1", "uvicorn==0.17.6", "prometheus-client==0.16.0"),
)
TRIXIE = (
    *("pyzmq==26.4.0", "msgpack==1.0.3", "gpiozero==1.6.2"),
    *("starlette==0.46.1", "uvicorn==0.32.0", "prometheus-client==0.21.1"),
)
LATEST = ("pyzmq", "msgpack", "gpiozero", "starlette", "uvicorn", "prometheus-client")
BOARDS = ((3, 11), (3, 13))


def find_interpreters() -> dict[str, Path]:
    """Return one interpreter for each version: this one, those of pyenv, and those of the system.

    Few machines have Python 3.13. `make test-boards` tests the wheel with it, because the virtual
    boards use Debian trixie.
    """
    found = {name_of(sys.version_info[:2]): Path(sys.executable)}
    for version in BOARDS:
        name = name_of(version)
        candidates = sorted(Path.home().glob(f".pyenv/versions/{name}.*/bin/python"))
        candidates += [
            folder / f"python{name}" for folder in (Path("/usr/local/bin"), Path("/usr/bin"))
        ]
        for candidate in candidates:
            if name not in found and is_version(candidate, version):
                found[name] = candidate
    return found


def name_of(version: tuple[int, int]) -> str:
    """Return a version as text, like 3.13 for (3, 13)."""
    return ".".join(map(str, version))


def is_version(python: Path, version: tuple[int, int]) -> bool:
    """Return whether the interpreter has this version and can create virtual environments."""
    ask = f"import sys, venv, ensurepip; sys.exit(sys.version_info[:2] != {version})"
    try:
        return subprocess.run([python, "-c", ask], capture_output=True, check=False).returncode == 0
    except OSError:
        return False


def packages_for(name: str) -> tuple[str, ...]:
    """Return the packages of the Debian release with this Python version, or else the latest."""
    return {"3.11": BOOKWORM, "3.13": TRIXIE}.get(name, LATEST)
