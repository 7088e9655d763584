"""Tells the other nodes which client keys and tokens were removed, and keeps what they tell.

A node sends its removed.txt, and what it has heard of the others' own files. Nothing travels
further. So no entry goes round in a circle, and one that all files have dropped is valid again.

A notice is sent when a connection opens and when its content changes, and never while idle.
"""

import os
from collections.abc import Callable, Collection, Iterable, Mapping
from pathlib import Path

from raftpi.config.file import Config
from raftpi.config.removed_file import (
    DIGEST,
    HEARD_NAME,
    LIMIT_COUNT,
    REMOVED_NAME,
    Heard,
    RemovedFile,
    format_heard,
    read_heard,
    removal_digest,
    removed_path,
)
from raftpi.health.access import INVALID, REMOVALS
from raftpi.system.durable_file import replace_file
from raftpi.transport.peer_protocol import RemovalNotice, pack_frame

STORE_AGAIN_US = 10_000_000


class Removals:
    """The removed.txt of this node, and the last notice of each other node.

    `digests` are those of all removed keys and tokens. They are the same object until they change.
    """

    def __init__(self, config: Config, warn: Callable[[str], None]) -> None:
        self._node_id, self._warn = config.node.id, warn
        self._own = RemovedFile(removed_path(config.security.trusted))
        # systemd sets the variable. Unlike the data directory, the gateway may read that one.
        lasting = Path(os.environ.get("CACHE_DIRECTORY") or config.node.data, HEARD_NAME)
        # The copy in memory is for a full disk. Without systemd, its directory may be missing.
        runtime = config.node.runtime
        self._paths = [runtime / HEARD_NAME] * os.access(runtime, os.W_OK) + [lasting]
        # A copy of another board's card has lines of this node, which no notice would replace.
        stored = read_heard(*self._paths)
        self._heard = frozenset(one for one in stored if one.sender != self._node_id)
        self._stored = {path: read_heard(path) for path in self._paths}
        self._store_due_us = 0
        self._told: set[int] = set()
        self._frame = b""
        self._told_digests: list[str] | None = None
        self._problem = ""
        self._unwritable: set[Path] = set()
        self._named: set[str] = set()
        self.digests: frozenset[str] = frozenset()
        self._update()

    def access(self) -> dict[str, str]:
        """Return the entry for `NodeStatus.access`, if there is one."""
        return {REMOVALS: INVALID} if self._own.problem else {}

    def told_digests(self) -> list[str] | None:
        """Return the digests in this node's notice, or None if it has no notice."""
        return self._told_digests

    def received(self, sender: int, notice: RemovalNotice) -> None:
        """Replace what this node has told before."""
        heard = {one for one in self._heard if one.sender != sender}
        for is_own, text in ((True, notice.own), (False, notice.heard)):
            words = text.split(maxsplit=LIMIT_COUNT)[:LIMIT_COUNT]
            heard.update(Heard(sender, is_own, one) for one in words if DIGEST.fullmatch(one))
        self._use(heard)

    def refresh(self, node_ids: Collection[int], now_us: int) -> None:
        """Read a changed removed.txt, forget all nodes but these, and store what was heard."""
        if self._own.refresh():
            self._update()
        self._use(one for one in self._heard if one.sender in node_ids)
        if now_us >= self._store_due_us:
            self._store_due_us = now_us + STORE_AGAIN_US
            self._store()

    def tell_again(self, node_ids: Iterable[int]) -> None:
        """Note that the connections to these nodes have ended, perhaps with the last notice."""
        self._told.difference_update(node_ids)

    def tell(self, connected: Iterable[int], send: Callable[[int, bytes, bool], bool]) -> None:
        """Send the notice to those nodes that lack it."""
        for node_id in connected:
            if self._frame and node_id not in self._told and send(node_id, self._frame, False):
                self._told.add(node_id)

    def name_refused(self, labels: Mapping[str, str], config: Config) -> None:
        """Warn once of each removed entry that this board's files still have, and name the sender.

        `labels` are like "the token guest", by public key or hash.
        """
        by_digest = {removal_digest(entry): label for entry, label in labels.items()}
        named, self._named = self._named, by_digest.keys() & self.digests
        for digest in sorted(self._named - named):
            self._warn(f"refuses {by_digest[digest]}: {self._reason(digest, config)}")

    def _reason(self, digest: str, config: Config) -> str:
        if digest in (self._own.digests or ()):
            return f"it is in {removed_path(config.security.trusted)}"
        told = max((one for one in self._heard if one.digest == digest), key=lambda one: one.is_own)
        member = config.member(told.sender)
        name = f"node {told.sender}" if member is None else member.name
        if told.is_own:
            return f"it is in the {REMOVED_NAME} of {name}"
        return f"{name} says that it is in the {REMOVED_NAME} of another board"

    def _use(self, heard: Iterable[Heard]) -> None:
        before, self._heard = self._heard, frozenset(heard)
        if self._heard != before:
            self._store_due_us = 0
            self._update()

    def _update(self) -> None:
        own, reported, self._problem = self._own.digests, self._problem, self._own.problem
        if self._problem and self._problem != reported:
            self._warn(self._problem)
        digests = frozenset(one.digest for one in self._heard).union(own or ())
        if digests != self.digests:
            self.digests = digests
        if own is None:
            return  # an empty list would give access back on the other nodes
        heard = sorted({one.digest for one in self._heard if one.is_own} - own)[:LIMIT_COUNT]
        self._told_digests = [*own, *heard]
        notice = RemovalNotice(
            node_id=self._node_id, own=" ".join(sorted(own)), heard=" ".join(heard)
        )
        before, self._frame = self._frame, pack_frame(0, notice)
        if self._frame != before:
            self._told.clear()

    def _store(self) -> None:
        for path in self._paths:
            if self._stored[path] == self._heard:
                continue
            try:
                replace_file(path, format_heard(self._heard).encode(), mode=0o644)
            except OSError as error:
                if path not in self._unwritable:
                    self._warn(f"cannot store what other boards have removed: {error}")
                self._unwritable.add(path)
            else:
                self._stored[path] = self._heard
                self._unwritable.discard(path)
