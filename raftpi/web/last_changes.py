"""Reads the last change of each key from the history, and from then on only the newer changes."""

from collections.abc import AsyncIterator
from functools import partial

from raftpi.client import AsyncClient
from raftpi.client.core.history.history_calls import REPLACED, ask
from raftpi.client.core.routing.caller import Caller, Steps
from raftpi.client.core.routing.own_cluster import ClusterEpoch
from raftpi.client.tools.own_calls import make_async_call
from raftpi.errors import Unavailable
from raftpi.formats.json_documents import MAX_REVISION
from raftpi.history import HistoryChange, HistoryPage, ReadHistory, unpack_history_page

# Of the keys that raftpi writes for itself, such as those of drills.
OWN_PREFIX = b"raftpi/"
PAGE_TIMEOUT_US = 5_000_000
# No key has changed after this revision, so the answer contains only the calls of `forget`.
_FORGETS = ReadHistory(prefix=b"", exact=False, after=MAX_REVISION)


class LastChanges:
    """The changes of the keys with some prefixes in one cluster, except those below `OWN_PREFIX`.

    Its calls raise RaftpiError; Unavailable also if the cluster was replaced.
    """

    def __init__(self, client: AsyncClient, prefixes: tuple[bytes, ...]) -> None:
        self._client = client
        self._prefixes = prefixes
        self._epoch: ClusterEpoch | None = None
        self._after = 0
        self._revision = 0

    async def advance(self) -> bool:
        """Begin the next round of `pages`. Return whether it begins anew, with all keys.

        The first round does so, and each round in which an earlier result may have become wrong:
        after a `forget`, or if the full history has already lost a change since the last round.
        """
        page = await self._read(_FORGETS)
        new = [one.name for one in page.forgotten if one.revision > self._revision]
        # The nodes list only the last calls. If all of these are new, others may be missing.
        is_forgotten = 0 < len(new) == len(page.forgotten) or any(
            name.startswith(prefix) or prefix.startswith(name)
            for name in new
            for prefix in self._prefixes
        )
        has_gap = page.complete_after > self._revision
        self._after = 0 if is_forgotten or has_gap else self._revision
        self._revision = page.revision
        return not self._after

    async def pages(self) -> AsyncIterator[list[HistoryChange]]:
        """Yield the last change of each key that has changed since the previous round."""
        if self._after == self._revision:
            return
        for prefix in self._prefixes:
            after_key, has_more = b"", True
            while has_more:
                page = await self._read(
                    ReadHistory(prefix=prefix, exact=False, after_key=after_key, after=self._after)
                )
                yield [one.changes[-1] for one in page.keys if not one.key.startswith(OWN_PREFIX)]
                has_more = page.has_more
                after_key = page.keys[-1].key if has_more else b""

    async def _read(self, query: ReadHistory) -> HistoryPage:
        return await make_async_call(self._client, partial(self._ask, query))

    def _ask(self, query: ReadHistory, caller: Caller) -> Steps[HistoryPage]:
        answer = yield from ask(caller, query, caller.deadline_us(PAGE_TIMEOUT_US))
        self._epoch = self._epoch or caller.epoch
        if caller.epoch is not self._epoch:
            raise Unavailable(REPLACED)
        return unpack_history_page(answer)
