"""Comparing the keys, values and revisions of all replicas while others write.

It sends the requests of `read_node`, but reads the same page from every node before the next one.
So only one page of each node is in memory. The nodes answer at different revisions. If their pages
are not equal, each is brought to the newest of these revisions with the changes of its own node.
Replicas that have applied the same entries must be equal, so what still differs then is a fault.

The functions are calls as `routing/caller.py` describes them.
"""

from hashlib import blake2b

import msgpack

from raftpi.client.core.cluster import cluster_calls
from raftpi.client.core.routing.caller import FOREVER_US, Caller, Steps
from raftpi.client.core.watching.watch_requests import ask_changes, ask_page
from raftpi.client.core.watching.watch_state import WatchState
from raftpi.errors import Refused, Unavailable
from raftpi.health.replicas import Comparison, Replica, find_differing
from raftpi.health.several_clusters import main_cluster_id
from raftpi.status import NodeStatus, Offline

# A node is left out when it has failed this often at one page.
ATTEMPT_COUNT = 3
PAUSE_US = 200_000
# How long a node waits for a change before it says how far it is.
WAIT_US = 20_000


def compare(caller: Caller, timeout_us: int) -> Steps[Comparison]:
    """Compare all members that can be read. `timeout_us` limits the time for each answer."""
    survey = yield from cluster_calls.survey(caller, timeout_us)
    answers = [one for one in survey if isinstance(one, NodeStatus)]
    cluster_id = main_cluster_id(answers)
    with_data = [one for one in answers if one.cluster_id == cluster_id and one.applied_index]
    newest = max(with_data, key=lambda one: one.applied_index, default=None)
    pages = _Pages(caller)
    for one in _members(survey, newest) if newest else survey:
        if isinstance(one, Offline):
            pages.failures[one.name or one.endpoint] = one.reason or "it does not answer"
        elif one not in with_data:
            pages.failures[one.name] = "it has no data of this cluster"
        else:
            pages.copies.append(_Copy(caller, one, timeout_us))
    if newest is None:
        return Comparison(failure=pages.failure())
    yield from pages.read_all(newest.applied_index)
    # After a restore or a rejoin meanwhile, the same address has sent pages of other data.
    present = {one.replica_id for one in (yield from cluster_calls.status(caller, timeout_us))}
    for copy in [copy for copy in pages.copies if copy.replica.replica_id not in present]:
        pages.leave_out(copy, "it was stopped or replaced meanwhile")
    voter_ids = {peer.id for peer in newest.peers if peer.voter}
    if newest.standing in ("voter", "leaving"):
        voter_ids.add(newest.id)
    digests = {copy.replica: copy.hash.digest() for copy in pages.copies}
    differing, has_majority = find_differing(digests, voter_ids)
    return Comparison(
        compared=tuple(digests),
        key_count=max((copy.key_count for copy in pages.copies), default=0),
        differing=differing,
        has_majority=has_majority,
        first_key=pages.first_key if differing else b"",
        failure=pages.failure(),
    )


def _members(survey: list[NodeStatus | Offline], newest: NodeStatus) -> list[NodeStatus | Offline]:
    """Return the members that `newest` knows. A survey follows the configuration files instead."""
    members: dict[int, NodeStatus | Offline] = {
        peer.id: Offline(id=peer.id, name=peer.name, endpoint="", reason="its address is not known")
        for peer in newest.peers
    }
    if newest.standing != "none":
        members[newest.id] = newest
    members |= {one.id: one for one in survey if one.id in members}
    return [members[node_id] for node_id in sorted(members)]


class _Copy:
    """The keys of one node: the present page, and a hash of the `key_count` keys before it.

    `page` has the value and revision of each key after `after` up to `last`, as they are at
    `revision`. `last` is None for the last page. The calls raise Refused and Unavailable.
    """

    def __init__(self, caller: Caller, status: NodeStatus, timeout_us: int) -> None:
        self.replica = Replica(status.id, status.name, status.replica_id)
        self.hash = blake2b()
        self.key_count = self.revision = self.failed_count = 0
        self.page: dict[bytes, tuple[bytes | None, int]] = {}
        self.after = b""
        self.last: bytes | None = None
        self._caller = caller
        self._state = WatchState(locks=False, prefix=b"", exact=False, after=0)
        self._state.answer_us = timeout_us

    def read(self, after: bytes, revision: int) -> Steps[None]:
        """Read the page after a key, at this revision or a newer one."""
        self._state.node.endpoint = self._caller.nodes.endpoint_of(self.replica.id)
        page = None
        if self._state.node.endpoint:
            page = yield from ask_page(self._caller, self._state, after, revision, FOREVER_US)
        if page is None:
            raise Unavailable("it is behind the others, or does not answer in time")
        self.page = {one.key: (one.value, one.revision) for one in page.keys}
        self.after, self.revision = after, page.revision
        self.last = max(self.page) if page.has_more else None

    def end_at(self, last: bytes) -> None:
        """Leave the keys after `last` to the next page."""
        self.last = last
        self.page = {key: entry for key, entry in self.page.items() if key <= last}

    def advance_to(self, revision: int) -> Steps[None]:
        """Apply the node's changes up to this revision to the page."""
        caller = self._caller
        until_us = caller.now_us() + self._state.answer_us
        while self.revision < revision:
            watched = yield from ask_changes(caller, self._state, self.revision, WAIT_US, until_us)
            if watched is None:
                raise Unavailable("it does not send its latest changes in time")
            if watched.is_reset:
                raise Refused("its keys change faster than they can be read")
            for one in watched.keys:
                is_in_page = self.after < one.key and (self.last is None or one.key <= self.last)
                if is_in_page and one.revision <= revision:
                    self.page[one.key] = (one.value, one.revision)
                    if one.value is None:
                        del self.page[one.key]
            # A node that has just started again may be behind its own page.
            self.revision = max(self.revision, min(watched.revision, revision))

    def finish_page(self) -> None:
        """Add the page to the hash."""
        self.hash.update(msgpack.packb(sorted(self.page.items())))
        self.key_count += len(self.page)
        self.failed_count = 0


class _Pages:
    """Reads all `copies` page by page. `failures` says why each other member is left out."""

    def __init__(self, caller: Caller) -> None:
        self.copies: list[_Copy] = []
        self.failures: dict[str, str] = {}
        self.first_key = b""
        self._caller = caller

    def failure(self) -> str:
        """Return the text for `Comparison.failure`."""
        return "; ".join(f"{name} was not compared: {why}" for name, why in self.failures.items())

    def leave_out(self, copy: _Copy, reason: str) -> None:
        """Go on without this copy."""
        self.copies.remove(copy)
        self.failures[copy.replica.name] = reason

    def read_all(self, revision: int) -> Steps[None]:
        """Hash all keys of each copy, at this revision or newer ones."""
        caller = self._caller
        after: bytes | None = b""
        while after is not None and self.copies:
            if (yield from self._read_page(after, revision)):
                self.first_key = self.first_key or min(self._unequal_keys(), default=b"")
                for copy in self.copies:
                    copy.finish_page()
                after, revision = self.copies[0].last, self.copies[-1].revision
            else:
                resume_us = caller.now_us() + PAUSE_US
                while caller.now_us() < resume_us and not caller.is_closing():
                    yield resume_us

    def _read_page(self, after: bytes, revision: int) -> Steps[bool]:
        """Give all copies pages that can be compared. Return False if one of them has failed."""
        try:
            for copy in self.copies:
                yield from copy.read(after, revision)
                revision = copy.revision
            if ends := [one.last for one in self.copies if one.last is not None]:
                for copy in self.copies:
                    copy.end_at(min(ends))
            if self._unequal_keys():
                for copy in self.copies:
                    yield from copy.advance_to(revision)
        except (Refused, Unavailable) as error:
            copy.failed_count += 1
            if copy.failed_count == ATTEMPT_COUNT:
                self.leave_out(copy, str(error))
            return False
        return True

    def _unequal_keys(self) -> list[bytes]:
        first, *others = [copy.page for copy in self.copies]
        return [key for page in others if page != first for key, _ in page.items() ^ first.items()]
