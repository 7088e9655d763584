"""The only way from a request to keys, locks and leases: it checks the rights of the user.

The gateway's own client may do everything. So each message is checked here, just as it is sent.
"""

from collections.abc import AsyncIterator
from dataclasses import replace
from functools import partial

from raftpi.client import AsyncClient, Committed, TimeToLive
from raftpi.client.core.list_calls import PAGE_COUNT, Page, page_with_leases
from raftpi.client.tools.own_calls import make_async_call
from raftpi.command import List, Listing, Operation, Query
from raftpi.coordination import (
    ClientCommand,
    DescribeLease,
    ExtendedResult,
    Forget,
    KeyChange,
    LockState,
    Watch,
)
from raftpi.errors import LeaseLost, PermissionDenied, Refused, Timeout, Unavailable
from raftpi.history import History, ReadHistory, Reverted
from raftpi.rights import Message, Rights, lease_of
from raftpi.web.watches import NeedsReset, SharedWatches

PAGE_TIMEOUT_US = 5_000_000


class CheckedClient:
    """Calls of `AsyncClient` and `SharedWatches` that may raise PermissionDenied."""

    def __init__(
        self,
        client: AsyncClient,
        watches: SharedWatches,
        rights: Rights | None,
        needs_reset: NeedsReset | None,
    ) -> None:
        """`rights` and `needs_reset` are None for an admin."""
        self._needs_reset = needs_reset
        self._client, self._watches, self._rights = client, watches, rights

    def check(self, message: Message) -> None:
        """Raise PermissionDenied unless all names in the message are allowed."""
        if self._rights is not None:
            self._rights.check(message)

    async def ask(self, query: Query) -> Listing:
        self.check(query)
        return await self._client.ask(query)

    async def page(self, prefix: bytes, after: bytes) -> Page:
        """Return the entries behind the key `after`. Those of a lease are `LeasedEntry`."""
        self.check(List(prefix=prefix, after=after, limit=PAGE_COUNT))
        call = partial(page_with_leases, prefix=prefix, after=after, timeout_us=PAGE_TIMEOUT_US)
        return await make_async_call(self._client, call)

    async def ttl(self, key: bytes) -> TimeToLive | None:
        self.check(DescribeLease(key=key))
        return await self._client.ttl(key)

    async def locks(self, prefix: bytes) -> list[LockState]:
        if self._rights is not None:
            self._rights.check_read(prefix)
        return await self._client.locks(prefix)

    async def next_change(
        self, wanted: Watch, wait_s: float
    ) -> tuple[KeyChange | LockState | None, int]:
        self.check(wanted)
        return await self._watches.next_change(wanted, wait_s, self._needs_reset)

    def stream(self, wanted: Watch, *, wants_last_known: bool) -> AsyncIterator[bytes]:
        self.check(wanted)
        return self._watches.stream(
            wanted, wants_last_known=wants_last_known, needs_reset=self._needs_reset
        )

    async def submit(self, operation: Operation) -> Committed:
        self.check(operation)
        return await self._client.submit(operation)

    async def submit_command(self, command: ClientCommand) -> ExtendedResult:
        """Run a command. May raise LeaseLost instead of returning NoLease."""
        self.check(command)
        if lease := lease_of(command):
            await self._check_lease(lease)
        return await self._client.submit_command(command)

    async def history(
        self, name: bytes, is_prefix: bool, limit_count: int, limit_bytes: int
    ) -> History:
        self.check(ReadHistory(prefix=name, exact=not is_prefix))
        return await self._client._newest_history(name, is_prefix, limit_count, limit_bytes)

    async def revert(
        self, name: bytes, is_prefix: bool, to: int | None, *, is_dry_run: bool
    ) -> Reverted:
        """Revert keys. The result names no other key that the user may not write."""
        self.check(ReadHistory(prefix=name, exact=not is_prefix))
        reverted = await self._client.revert(name, to=to, prefix=is_prefix, dry_run=is_dry_run)
        if self._rights is None:
            return reverted
        allowed = [key for key in reverted.other_keys if key.startswith(self._rights.write)]
        return replace(reverted, other_keys=tuple(allowed))

    async def forget(self, name: bytes, is_prefix: bool) -> int:
        self.check(Forget(name=name, is_prefix=is_prefix))
        return await self._client.forget(name, prefix=is_prefix)

    async def renew(self, lease: int) -> None:
        await self._check_lease(lease)
        await self._client.renew(lease)

    async def expire_lease(self, lease: int) -> float | None:
        await self._check_lease(lease)
        return await self._client.expire_lease(lease)

    async def _check_lease(self, lease: int) -> None:
        """Raise PermissionDenied unless all keys and locks of the lease may be written."""
        rights = self._rights
        if rights is None or b"" in rights.write:
            return
        if not rights.write:
            raise PermissionDenied(f"{rights.owner} has no right to write")
        try:
            state = await self._client.describe_lease(lease)
        except Timeout as error:  # nothing was changed
            raise Unavailable(str(error)) from error
        except Refused as error:
            text = f"{rights.owner} may not use the lease {lease}, whose keys are unknown: {error}"
            raise PermissionDenied(text) from error
        if state is None:
            # Not passed on: by then, another user's lease may have this id.
            raise LeaseLost("there is no such lease, or it has ended")
        rights.check_lease(lease, (*state.keys, *state.locks))
