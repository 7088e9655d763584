"""The leases as they were at each revision, for the checks of `ttl` and `describe_lease`."""

from bisect import bisect_right
from dataclasses import replace

from raftpi.coordination import DescribeLease, LeaseState
from raftpi.verification.sim.reference_state import ReferenceState


class LeaseHistory:
    """Notes the leases of the reference state whenever they have changed."""

    def __init__(self) -> None:
        self._revisions = [0]
        self._leases: list[dict[int, LeaseState]] = [{}]

    def note(self, reference: ReferenceState) -> None:
        """Note the leases at the newest revision of this state."""
        leases = {
            lease: _describe(reference, lease)
            for lease in reference.leases
            if lease != reference.all_locks_lease
        }
        if leases != self._leases[-1]:
            self._revisions.append(reference.index)
            self._leases.append(leases)

    def answer(
        self, reference: ReferenceState, query: DescribeLease, revision: int
    ) -> LeaseState | None:
        """Return the right answer at a revision of this state, without the time that is left."""
        leases = self._leases[bisect_right(self._revisions, revision) - 1]
        if query.lease:
            found = leases.get(query.lease)
        elif reference.key_at(query.key, revision) is None:
            found = None
        else:
            found = next(
                (one for one in leases.values() if query.key in one.keys), LeaseState(id=0)
            )
        if found is None or query.with_names:
            return found
        return replace(found, keys=(), locks=())


def _describe(reference: ReferenceState, lease: int) -> LeaseState:
    record = reference.leases[lease]
    locks = [
        name
        for name, lock in reference.locks.items()
        if any(one is not None and one.lease == lease for one in (lock.holder, *lock.queue))
    ]
    return LeaseState(
        id=lease, ttl_ms=record.ttl_ms, keys=tuple(sorted(record.keys)), locks=tuple(sorted(locks))
    )
