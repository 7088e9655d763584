"""Which tokens the gateway of this board has, so that `raftpi status` can compare the boards."""

from collections.abc import Callable
from pathlib import Path

from raftpi.config.file import load_config
from raftpi.config.token_file import LIMITED, TokenFile
from raftpi.errors import ConfigurationError
from raftpi.health.access import INVALID, TOKENS
from raftpi.rights import access_digest
from raftpi.system.file_changes import FileChanges


class GatewayTokens:
    """Follows the token file that raftpi.toml names. Nobody reloads the daemon for `[web]`."""

    def __init__(self, config_path: str, path: Path | None, report: Callable[[str], None]) -> None:
        """`path` is the file that is named now. `report` gets the reason if it cannot be used."""
        self._config_path, self._report = config_path, report
        self._config_changes = FileChanges(Path(config_path))
        self._use(path)

    def access(self) -> dict[str, str]:
        """Read what has changed, and return the entry for `NodeStatus.access`, if there is one."""
        if self._config_changes.take():
            try:
                self._use(load_config(self._config_path).web.tokens)
            except ConfigurationError as error:
                self._config_changes.failed(error)  # the gateway reports it, and keeps its file too
        if self._file is None:
            return {}
        if self._file.refresh():
            self._digest = access_digest(
                (one.sha256, one.rights if one.role == LIMITED else one.role)
                for one in self._file.tokens
            )
        return {TOKENS: INVALID if self._file.problem else self._digest}

    def labels(self) -> dict[str, str]:
        """Return how messages name the tokens, by hash."""
        tokens = () if self._file is None else self._file.tokens
        return {one.sha256: f"the token {one.name}" for one in tokens}

    def _use(self, path: Path | None) -> None:
        self._file = None if path is None else TokenFile(path, self._report)
        self._digest = INVALID
