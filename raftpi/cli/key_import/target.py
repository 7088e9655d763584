"""The running cluster into which `import` and `restore --prefix` write."""

from contextlib import ExitStack
from functools import cached_property
from typing import TYPE_CHECKING

from raftpi.cli.connection import TIMEOUT_S, connect, find
from raftpi.cli.node_read import statuses_with_data
from raftpi.command import Put
from raftpi.coordination import ExtendedResult, Transaction
from raftpi.status import NodeStatus

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.client import AsyncClient, Client

# So much arrives within one timeout, also over a weak link.
BYTES_PER_TIMEOUT = 128 * 1024


class TargetCluster(ExitStack):
    """Connects when it is first needed, so that most mistakes in a file are found without it.

    All properties raise what `connect` and `statuses_with_data` raise.
    """

    def __init__(self, arguments: "Namespace") -> None:
        super().__init__()
        self.arguments = arguments

    @cached_property
    def client(self) -> "Client":
        """The client, which is closed at the end of the `with` block."""
        return self.enter_context(connect(self.arguments))

    def open_async_client(self) -> "AsyncClient":
        """Return a second client, for many calls at once. The caller closes it."""
        from raftpi.client import AsyncClient

        cluster, timeout_s = find(self.arguments), self.arguments.timeout or TIMEOUT_S
        return AsyncClient(cluster.endpoints, timeout_s, key=cluster.key or None)

    def submit(self, transaction: Transaction) -> ExtendedResult | None:
        """Run a transaction, with more time for a large one. Raises what the client does."""
        puts = [one for one in transaction.operations if isinstance(one, Put)]
        size_bytes = sum(len(one.key) + len(one.value) for one in puts)
        timeout_s = (self.arguments.timeout or TIMEOUT_S) * max(1, size_bytes / BYTES_PER_TIMEOUT)
        return self.client.submit_command(transaction, timeout_s=timeout_s)

    @cached_property
    def statuses(self) -> list[NodeStatus]:
        """The nodes that have the data."""
        return statuses_with_data(self.client)

    def value_limit_bytes(self) -> int:
        """Return the size of the largest value or transaction."""
        return max(status.value_limit_bytes for status in self.statuses)

    def has_room_for(self, size_bytes: int) -> bool:
        """Return whether one of the nodes could hold this much data if it had nothing else."""
        return any(
            not status.data_limit_bytes
            or size_bytes <= max(status.data_limit_bytes, status.data_bytes)
            for status in self.statuses
        )
