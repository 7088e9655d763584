"""Get a token file that the inventory names, and that is missing here, from the boards."""

import os
from collections.abc import Sequence

from installer import paths
from installer.computer.credentials import token_files
from installer.facts.members import current
from installer.facts.state import State
from installer.prepare import rebuild
from raftpi.errors import UsageError
from raftpi.system.durable_file import replace_file
from raftpi.system.paths import quoted
from raftpi.web.tokens import read_tokens


def fetch_missing(states: Sequence[State]) -> bool:
    """Return whether a file was missing. Raises UsageError and OSError."""
    missing = [path for path in token_files(states) if not path.exists()]
    for path in missing:
        text = rebuild.tokens_text([one for one in current(states) if path in token_files([one])])
        if not text:
            raise UsageError(
                f"{path} is missing, and the boards have no tokens. Correct raftpi_web_tokens in "
                f"the inventory, or create it:\n    {paths.COMMAND} web-token laptop --admin "
                f"--file {quoted(os.path.relpath(path))}"
            )
        replace_file(path, text.encode(), mode=0o600)
        names = ", ".join(token.name for token in read_tokens(path)) or "none"
        print(f"{path} was missing. It now has the tokens of the boards: {names}.")
    return bool(missing)
