"""Read notify.toml. Its values are secrets, so no error repeats them."""

import re
from dataclasses import dataclass, fields
from pathlib import Path
from urllib.parse import urlsplit

from raftpi.errors import ConfigurationError
from raftpi.formats.toml_file import read_toml


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class Settings:
    """Where messages and heartbeats go. An empty value means nowhere."""

    url: str = ""
    command: str = ""
    heartbeat_url: str = ""

    @property
    def can_send(self) -> bool:
        """Whether messages have a destination."""
        return bool(self.url or self.command)


def read_settings(path: Path) -> Settings:
    """Return the settings, which are empty without the file. Raises ConfigurationError."""
    try:
        document = read_toml(path)
    except FileNotFoundError:
        return Settings()
    except OSError as error:
        raise ConfigurationError(
            f"cannot read {path}: {error.strerror}; it must belong to the user raftpi, and "
            "people need sudo"
        ) from None
    except (ValueError, RecursionError):
        raise ConfigurationError(
            f'{path} is not valid TOML; write lines like url = "…", and save it as UTF-8'
        ) from None
    names = [one.name for one in fields(Settings)]
    for name, value in document.items():
        if name not in names:
            raise ConfigurationError(f"{path}: {name} is unknown; use {', '.join(names)}")
        if not isinstance(value, str) or "\0" in value:
            raise ConfigurationError(f"{path}: {name} must be text in quotes")
        if value.isspace():
            raise ConfigurationError(f"{path}: {name} has only spaces")
        if name.endswith("url") and value and not _is_url(value):
            raise ConfigurationError(
                f"{path}: {name} must be like https://HOST/PATH, in ASCII and without spaces. "
                "In a password, write %23 for #, %2F for / and %3F for ?. "
                "Other URLs need `apprise` as the command: see docs/MONITORING.md"
            )
    if document.get("url") and document.get("command"):
        raise ConfigurationError(f"{path}: set either url or command, not both")
    return Settings(**document)


def check_private(path: Path) -> None:
    """Raise ConfigurationError if others than its owner have access to the file."""
    if path.exists() and path.stat().st_mode & 0o077:
        raise ConfigurationError(f"others have access to the secrets in {path}; give it mode 600")


def _is_url(text: str) -> bool:
    try:
        parts = urlsplit(text)
        return bool(re.fullmatch("https?://[!-~]+", text) and parts.hostname and parts.port != 0)
    except ValueError:
        return False
