"""Asks the other nodes which tokens were removed, while the board's own daemon cannot say it.

The gateway goes on serving through the other nodes then, so it must know what they know.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from raftpi.client.tools.removals import removals_of
from raftpi.config.removed_file import RemovedTokens
from raftpi.errors import RaftpiError
from raftpi.web.gateway import Gateway

ASK_S = 1.0


class PeerRemovals:
    """Keeps `removed` current. On a healthy board, it sends nothing."""

    def __init__(
        self, gateway: Gateway, is_connected: Callable[[int], bool], removed: RemovedTokens
    ) -> None:
        self._gateway, self._is_connected, self._removed = gateway, is_connected, removed

    async def follow(self) -> None:
        """Call `ask` again and again, until the task is cancelled."""
        while True:
            await self.ask()
            await asyncio.sleep(ASK_S)

    async def ask(self) -> None:
        """Ask the nodes once, as far as that is needed."""
        config, own = self._gateway.config, self._gateway.feed.own_status()
        others = {member.id for member in config.members} - {config.node.id}
        self._removed.keep_answers(others)
        # A daemon that is back must first hear what the gateway has learned meanwhile.
        due = self._removed.answered_ids() if own is not None and own.leader else others
        await asyncio.gather(*map(self._ask_node, filter(self._is_connected, due)))

    async def _ask_node(self, node_id: int) -> None:
        with suppress(RaftpiError):  # its last answer still counts
            self._removed.use_answer(node_id, await removals_of(self._gateway.client, node_id))
