"""`AsyncClient`: what `Client` does, for programs that use asyncio.

It needs no thread, and no ZeroMQ if it is given other connections, as in a browser.
"""

import asyncio
import builtins
import inspect
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import suppress
from os import PathLike
from typing import TYPE_CHECKING, Concatenate, ParamSpec, TypeVar
from weakref import WeakSet

from raftpi.client import cluster_calls, key_value_calls, lease_calls, state_calls, watch_calls
from raftpi.client.arguments import (
    duration_in_us,
    endpoints_and_key,
    function_or_none,
    known_revision,
    node_ids,
    timeout_in_us,
    ttl_in_us,
    wait_in_us,
)
from raftpi.client.async_caller import AsyncCaller, BackgroundCaller, SharedConnections
from raftpi.client.caller import Caller, OnPending, Steps
from raftpi.client.connection_events import AsyncConnections
from raftpi.client.key_value_calls import Committed, Entry, Text, to_bytes
from raftpi.client.known_nodes import Address, LatestCluster
from raftpi.client.lease_calls import RenewedLeases
from raftpi.client.lock_holder import Workers
from raftpi.client.locks import AsyncElection, AsyncLease, AsyncLock, LeaseView, lease_id
from raftpi.client.watch_calls import WatchState
from raftpi.client.watches import AsyncWatch
from raftpi.command import Listing, Operation, Query
from raftpi.coordination import (
    ClientCommand,
    ExtendedResult,
    KeyChange,
    LockState,
    TransactionCondition,
    TransactionOperation,
)
from raftpi.errors import LeaseLost, LockLost, UsageError
from raftpi.status import EntryTimes, NodeStatus, Offline
from raftpi.transport.client_protocol import FaultRequest, HeldLog

if TYPE_CHECKING:
    from raftpi.transport.keys import ClientKey

P = ParamSpec("P")
T = TypeVar("T")


class AsyncClient:
    """A client of a raftpi cluster for asyncio. Its methods are those of `Client`, as coroutines.

        async with AsyncClient("pi1.local:7201") as client:
            revision = await client.put("greeting", "hello")
            entry = await client.get("greeting")

    `Client` documents the arguments, results and exceptions. Any number of tasks may use the client
    at the same time, in one event loop. All calls share one connection to each node.

    A call whose task is cancelled is like one that has raised Timeout: a write may have taken
    effect, or may still do so.
    """

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        timeout_s: float = 5.0,
        *,
        key: "str | PathLike[str] | ClientKey | None" = None,
        connections: AsyncConnections | None = None,
    ) -> None:
        """Create a client. It connects when it is first used.

        `endpoints`, `timeout_s`, `key`: see `Client`.
        `connections`: what to use instead of ZeroMQ.
        """
        self._endpoints, self.key = endpoints_and_key(endpoints, key)
        self._timeout_us = timeout_in_us(timeout_s)
        self._given_connections = connections
        self._connections: SharedConnections | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._idle: list[AsyncCaller] = []
        self._busy: set[AsyncCaller] = set()
        self._is_closed = False
        self._latest = LatestCluster()
        self._leases = RenewedLeases()
        self._lease_caller: BackgroundCaller | None = None
        self._new_watches: WeakSet[WatchState] = WeakSet()
        self._watch_caller: BackgroundCaller | None = None
        # The coroutines of `on_lost` that run. The event loop refers to them only weakly.
        self._callbacks: set[asyncio.Future[object]] = set()

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Close all connections. The client cannot be used afterwards.

        Calls that other tasks have under way end at once with Timeout or Unavailable. Its leases
        are ended, and so its locks are released. Closing a closed client does nothing.
        """
        self._is_closed = True
        background = [one for one in (self._watch_caller, self._lease_caller) if one is not None]
        for caller in (*self._busy, *background):
            caller.wake()
        try:
            while self._busy:  # they end at once
                await asyncio.sleep(0)
        finally:
            self._leases.close()
        if self._loop is asyncio.get_running_loop():
            for caller in background:
                await caller.is_done.wait()
            callbacks = self._callbacks - {asyncio.current_task()}
            if callbacks:
                await asyncio.wait(callbacks, timeout=self._timeout_us / 1_000_000)
        if self._connections is not None:
            self._connections.close()
            self._connections = None

    # --- keys and values --------------------------------------------------------------------

    async def put(
        self,
        key: Text,
        value: Text,
        *,
        revision: int | None = None,
        ttl_s: float | None = None,
        lease: LeaseView | int | None = None,
    ) -> int:
        if ttl_s is None and lease is None:
            return await self._run(key_value_calls.put, key, value, revision, self._timeout_us)
        return await self._run(
            lease_calls.put,
            to_bytes(key, "key"),
            to_bytes(value, "value"),
            revision,
            lease_id(lease, ttl_s),
            0 if ttl_s is None else ttl_in_us(ttl_s),
            self._timeout_us,
        )

    async def get(self, key: Text) -> Entry | None:
        return await self._run(key_value_calls.get, key, self._timeout_us)

    async def delete(self, key: Text, *, revision: int | None = None) -> bool:
        return await self._run(key_value_calls.delete, key, revision, self._timeout_us)

    async def list(
        self, prefix: Text = b"", *, timeout_s: float | None = None
    ) -> builtins.list[Entry]:
        return await self._run(key_value_calls.list_all, prefix, self._in_us(timeout_s))

    async def scan(self, prefix: Text = b"") -> AsyncIterator[Entry]:
        after: bytes | None = b""
        while after is not None:
            page, after = await self._run(
                key_value_calls.list_page, prefix, after, self._timeout_us
            )
            for entry in page:
                yield entry

    async def read_node(
        self,
        node: int | str,
        take: Callable[[KeyChange], None],
        prefix: Text = b"",
        *,
        exact: bool = False,
        lasting: bool = False,
        stale: bool = False,
    ) -> int:
        return await self._run(
            state_calls.read_node,
            node,
            take,
            to_bytes(prefix, "prefix"),
            self._timeout_us,
            exact=exact,
            lasting=lasting,
            stale=stale,
        )

    async def cas(self, key: Text, old: Text | None, new: Text) -> bool:
        return await self._run(key_value_calls.cas, key, old, new, self._timeout_us)

    async def submit(
        self,
        operation: Operation,
        *,
        timeout_s: float | None = None,
        on_pending: OnPending | None = None,
    ) -> Committed:
        timeout_us = self._in_us(timeout_s)
        return await self._run(key_value_calls.submit, operation, timeout_us, on_pending)

    async def ask(
        self,
        query: Query,
        *,
        timeout_s: float | None = None,
        on_pending: OnPending | None = None,
    ) -> Listing:
        return await self._run(key_value_calls.ask, query, self._in_us(timeout_s), on_pending)

    # --- changes ----------------------------------------------------------------------------

    def watch(
        self, prefix: Text = b"", *, after: int | None = None, exact: bool = False
    ) -> AsyncWatch:
        return self._watch(prefix, after, locks=False, exact=exact)

    def watch_locks(
        self, prefix: Text = b"", *, after: int | None = None, exact: bool = False
    ) -> AsyncWatch:
        return self._watch(prefix, after, locks=True, exact=exact)

    def _watch(self, prefix: Text, after: int | None, *, locks: bool, exact: bool) -> AsyncWatch:
        name, after = to_bytes(prefix, "prefix"), known_revision(after)
        state = WatchState(locks=locks, prefix=name, exact=exact, after=after)
        state.least_us = self._timeout_us
        if after is None:
            self._new_watches.add(state)
            # Without an event loop, or in the wrong one, the next call does it or says why not.
            with suppress(RuntimeError, UsageError):
                self._begin_watches()
        return AsyncWatch(self, state)

    def _begin_watches(self) -> None:
        connections, caller = self._connect(), self._watch_caller
        if caller is None or caller.is_done.is_set():
            caller = self._watch_caller = BackgroundCaller(
                connections, self._endpoints, lambda: self._is_closed, self._latest
            )
            caller.start(caller.watch_beginnings(self._timeout_us))

    # --- transactions, leases and locks -----------------------------------------------------

    async def transaction(
        self,
        operations: Sequence[TransactionOperation] = (),
        *,
        conditions: Sequence[TransactionCondition] = (),
        lease: LeaseView | int | None = None,
    ) -> int:
        return await self._run(
            lease_calls.transaction, operations, conditions, lease_id(lease), 0, self._timeout_us
        )

    async def delete_prefix(self, prefix: Text) -> int:
        name = to_bytes(prefix, "prefix")
        return await self._run(lease_calls.delete_prefix, name, self._timeout_us)

    async def submit_command(
        self,
        command: ClientCommand,
        *,
        timeout_s: float | None = None,
        on_pending: OnPending | None = None,
    ) -> ExtendedResult:
        timeout_us = self._in_us(timeout_s)
        return await self._run(lease_calls.run_command, command, timeout_us, on_pending)

    async def renew(self, lease: int) -> None:
        await self._run(lease_calls.renew, lease, self._timeout_us)

    def lease(
        self, ttl_s: float, *, on_lost: Callable[[LeaseLost], object] | None = None
    ) -> AsyncLease:
        return AsyncLease(self, ttl_in_us(ttl_s), self._in_background(on_lost))

    def lock(
        self,
        name: Text,
        ttl_s: float = 10.0,
        *,
        value: Text = b"",
        wait_s: float | None = None,
        on_lost: Callable[[LockLost], object] | None = None,
    ) -> AsyncLock:
        report = self._in_background(on_lost)
        return AsyncLock(self, name, ttl_in_us(ttl_s), value, wait_in_us(wait_s), report)

    def election(self, name: Text, ttl_s: float = 10.0) -> AsyncElection:
        return AsyncElection(self, name, ttl_s)

    async def locks(self, prefix: Text = b"") -> builtins.list[LockState]:
        name = to_bytes(prefix, "prefix")
        return await self._run(watch_calls.read_locks, name, self._timeout_us)

    # --- the cluster ------------------------------------------------------------------------

    async def survey(
        self, *, timeout_s: float | None = None
    ) -> builtins.list[NodeStatus | Offline]:
        return await self._run(cluster_calls.survey, self._in_us(timeout_s))

    async def status(self, *, timeout_s: float | None = None) -> builtins.list[NodeStatus]:
        return await self._run(cluster_calls.status, self._in_us(timeout_s))

    async def timeline(
        self, index: int, *, timeout_s: float | None = None
    ) -> tuple[EntryTimes, ...]:
        return await self._run(cluster_calls.timeline, index, self._in_us(timeout_s))

    async def members(self) -> builtins.list[Address]:
        return await self._run(cluster_calls.members, self._timeout_us)

    async def transfer(
        self, node: int | str | None = None, *, timeout_s: float | None = None
    ) -> None:
        await self._run(cluster_calls.transfer, node, self._in_us(timeout_s))

    async def change_members(
        self, verb: str, node: int | str, *, force: bool = False, timeout_s: float | None = None
    ) -> None:
        await self._run(cluster_calls.change_members, verb, node, force, self._in_us(timeout_s))

    async def finish_upgrade(self) -> int:
        return await self._run(cluster_calls.finish_upgrade, self._timeout_us)

    async def lock_pause_s(self) -> float:
        leader = await self._run(cluster_calls.leader_status, self._timeout_us)
        return max(0, leader.lock_pause_us) / 1e6

    async def end_lock_pause(self) -> bool:
        return await self._run(cluster_calls.end_lock_pause, self._timeout_us)

    async def identify(self, node: int | str, duration_s: float = 10.0) -> None:
        await self._run(
            cluster_calls.identify, node, duration_in_us(duration_s, "a duration"), self._timeout_us
        )

    async def refusal(self, node: int | str) -> str:
        return await self._run(cluster_calls.refusal, node, self._timeout_us)

    async def held_log(self, endpoint: str, first: int, last: int) -> HeldLog:
        return await self._run(cluster_calls.held_log, endpoint, first, last, self._timeout_us)

    # --- fault injection --------------------------------------------------------------------

    async def chaos(
        self,
        node: int | str,
        *,
        blocked_in: Iterable[int] = (),
        blocked_out: Iterable[int] = (),
        delay_ms: int = 0,
        loss_percent: int = 0,
        card_delay_ms: int = 0,
        card_is_full: bool = False,
        duration_ms: int,
    ) -> None:
        faults = FaultRequest(
            request_id=0,
            blocked_in=node_ids(blocked_in),
            blocked_out=node_ids(blocked_out),
            delay_ms=delay_ms,
            duration_ms=duration_ms,
            loss_percent=loss_percent,
            card_delay_ms=card_delay_ms,
            card_is_full=card_is_full,
        )
        await self._run(cluster_calls.ask_node, node, faults, self._timeout_us)

    async def crash(self, node: int | str, *, down_ms: int) -> None:
        await self._run(cluster_calls.crash, node, down_ms, self._timeout_us)

    # --- calls ------------------------------------------------------------------------------

    async def _run(
        self, call: Callable[Concatenate[Caller, P], Steps[T]], *args: P.args, **kwargs: P.kwargs
    ) -> T:
        """Make a call with a caller that is idle: the one that was used last, or a new one."""
        connections = self._connect()
        if self._idle:
            caller = self._idle.pop()
        else:
            caller = AsyncCaller(
                connections, self._endpoints, lambda: self._is_closed, self._latest
            )
        self._busy.add(caller)
        try:
            return await caller.run(call(caller, *args, **kwargs))
        finally:
            self._busy.remove(caller)
            self._idle.append(caller)

    def _renewed_leases(self) -> RenewedLeases:
        """Return the leases of this client. From the first call on, they are renewed."""
        if self._lease_caller is None:
            caller = self._lease_caller = BackgroundCaller(
                self._connect(), self._endpoints, self._leases.is_interrupted, self._latest
            )
            caller.start(lease_calls.background_calls(caller, self._leases))
        return self._leases

    def _connect(self) -> SharedConnections:
        """Return the connections, which the first call starts."""
        if self._is_closed:
            raise UsageError("this client is closed; create a new one")
        loop = asyncio.get_running_loop()
        if self._connections is None:
            connections = self._given_connections
            if connections is None:
                # Not above: a browser has no ZeroMQ.
                from raftpi.client.async_sockets import AsyncSockets

                connections = AsyncSockets(self.key)
            self._connections = SharedConnections(connections, self._new_watches)
            self._loop = loop
        elif self._loop is not loop:
            raise UsageError("another event loop uses this client; create one for each")
        return self._connections

    @staticmethod
    def _workers() -> Workers:
        """Return the task that runs now, if there is one."""
        try:
            task = asyncio.current_task()
        except RuntimeError:  # a coroutine may be created outside the event loop
            return ()
        return () if task is None else (task,)

    def _in_background(self, on_lost: Callable[[T], object] | None) -> Callable[[T], None] | None:
        """Return a function that lets the event loop call `on_lost`, and await its result."""
        if on_lost is None:
            return None
        function_or_none(on_lost, "on_lost")

        def call(loss: T) -> None:
            result = on_lost(loss)
            if inspect.isawaitable(result):
                task = asyncio.ensure_future(result)
                self._callbacks.add(task)
                task.add_done_callback(self._callbacks.discard)

        def report(loss: T) -> None:
            if self._loop is not None and not self._loop.is_closed():
                self._loop.call_soon(call, loss)

        return report

    def _in_us(self, timeout_s: float | None) -> int:
        return self._timeout_us if timeout_s is None else timeout_in_us(timeout_s)
