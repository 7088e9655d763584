"""Keeps a token that may only read from the values that were replaced before its time.

A watch from an earlier revision has old values, such as a deleted password. The nodes do not know
tokens, so the gateway notes the cluster's revision when it first knows a token. It stores nothing:
after a start, all tokens are new. A token with other rights is a new token too.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from raftpi.client import AsyncClient
from raftpi.client.core.routing.own_cluster import ClusterEpoch
from raftpi.client.core.watching.watch_state import WatchState
from raftpi.client.watches import AsyncWatch
from raftpi.config.token_file import ADMIN, Token
from raftpi.errors import RaftpiError
from raftpi.web.watches import Changes


class TokenRevisions:
    """For each token, a revision that was read after the gateway first knew it."""

    def __init__(self, client: AsyncClient) -> None:
        self._client = client
        self._known: dict[Token, tuple[int, ClusterEpoch | None]] = {}
        self._reading: asyncio.Task[None] | None = None

    def follow(self, tokens: Sequence[Token]) -> None:
        """Note all valid tokens, and begin to read the revision for those that lack it."""
        self._known = {token: self._known[token] for token in tokens if token in self._known}
        self._begin_read([token for token in tokens if token.role != ADMIN])

    async def revision_of(self, token: Token, *, may_wait: bool) -> int | None:
        """Return the revision of a token, or None if the cluster has not told it."""
        # A read that is under way may have begun without this token.
        for _ in range(2 if may_wait else 0):
            if self._revision(token) is None:
                self._begin_read([token])
                assert self._reading is not None
                await asyncio.shield(self._reading)
        return self._revision(token)

    def _revision(self, token: Token) -> int | None:
        revision, epoch = self._known.get(token, (None, None))
        return None if epoch is not None and epoch.is_over else revision

    def _begin_read(self, tokens: Sequence[Token]) -> None:
        new = [token for token in tokens if self._revision(token) is None]
        if new and (self._reading is None or self._reading.done()):
            self._reading = asyncio.create_task(self._read(new))

    async def _read(self, tokens: Sequence[Token]) -> None:
        state = WatchState(locks=False, prefix=b"", exact=False, after=None)
        with suppress(RaftpiError):  # `follow` tries again
            await AsyncWatch(self._client, state)
            self._known |= dict.fromkeys(tokens, (state.position(), state.epoch))


@dataclass(frozen=True)
class EarlierValues:
    """The values that one token must not get from a watch."""

    revisions: TokenRevisions
    token: Token

    async def are_in(self, changes: Changes) -> bool:
        """Return False if the changes prove that none of their values is too old for the token.

        A value is too old if the token may not write its key, and it was replaced or deleted at
        the token's revision.
        """
        writable = self.token.rights.write
        protected = [
            change
            for event in changes.events
            if not event.is_reset
            for change in event.changes
            if not change.key.startswith(writable)
        ]
        if all(change.value is None for change in protected):
            return False
        revision = await self.revisions.revision_of(self.token, may_wait=not changes.is_stale)
        if revision is None:
            return True
        earlier = [change for change in protected if change.revision <= revision]
        values_then = {change.key: change.value for change in earlier}
        # If the changes end before that revision, the next ones may replace any value.
        is_complete = changes.revision >= revision
        return any(
            change.value is not None
            and not (is_complete and change.value == values_then[change.key])
            for change in earlier
        )
