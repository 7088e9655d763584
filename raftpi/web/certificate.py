"""Lets the gateway use a renewed TLS certificate without a restart."""

import asyncio
import ssl
from collections.abc import Callable
from typing import Any

from raftpi.errors import ConfigurationError
from raftpi.system.file_changes import FileChanges
from raftpi.system.systemd import Journal

RELOAD_S = 1.0


class RenewableContext(ssl.SSLContext):
    """Gives each new connection of asyncio to the context `current`.

    Loading new files into one context would not do: a wrong key would leave it unusable, and an
    old RSA certificate would stay beside a new one of another type.
    """

    current: ssl.SSLContext

    def wrap_bio(self, *arguments: Any, **options: Any) -> ssl.SSLObject:
        return self.current.wrap_bio(*arguments, **options)

    async def follow(
        self, changes: FileChanges, load: Callable[[], ssl.SSLContext], journal: Journal
    ) -> None:
        """Load changed files until the task is cancelled. Files with a mistake change nothing."""
        problem = ""
        while True:
            await asyncio.sleep(RELOAD_S)
            if not changes.take():
                continue
            try:
                self.current, problem = load(), ""
                journal.log("the gateway has reloaded its certificate")
            except ConfigurationError as error:
                changes.failed(error)
                if str(error) != problem:
                    journal.log(f"the gateway keeps its certificate: {error}", "error")
                problem = str(error)
