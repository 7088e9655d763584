"""Samples of everything that is packed into bytes, with unusual values too.

The names are the keys of bytes.json in the folder of the last release.
"""

from collections.abc import Callable
from typing import Any

from raftpi.command import (
    Listing,
    Written,
    pack_command,
    pack_found,
    pack_listing,
    pack_query,
    pack_result,
    pack_written,
    unpack_command,
    unpack_found,
    unpack_listing,
    unpack_query,
    unpack_result,
)
from raftpi.coordination import (
    pack_extended,
    pack_extended_result,
    pack_lease_query,
    pack_lease_state,
    pack_lease_times,
    pack_watched,
    unpack_extended,
    unpack_extended_result,
    unpack_lease_query,
    unpack_lease_state,
    unpack_lease_times,
    unpack_state_page,
    unpack_watched,
)
from raftpi.status import pack_status, unpack_status, unpack_times
from tests.integration.compatibility import internals
from tests.integration.compatibility import protocol_samples as protocol
from tests.integration.compatibility import public_samples as public

SAMPLES: dict[str, dict[str, Any]] = {
    "messages between nodes": protocol.MESSAGES,
    "requests": protocol.REQUESTS,
    "requests for a cluster": protocol.REQUESTS_FOR_A_CLUSTER,
    "requests for somebody": protocol.REQUESTS_FOR_SOMEBODY,
    "replies": protocol.REPLIES,
    "parts of a log": protocol.PARTS_OF_A_LOG,
    "log entries": protocol.LOG_ENTRIES,
    "machine settings": protocol.MACHINE_SETTINGS,
    "attributions": protocol.ATTRIBUTIONS,
    "queries for the history": protocol.HISTORY_QUERIES,
    "pages of the history": protocol.HISTORY_PAGES,
    "changed keys": protocol.CHANGED_KEYS,
    "commands": public.COMMANDS,
    "results": public.RESULTS,
    "queries": public.QUERIES,
    "listings": public.LISTINGS,
    "commands of level 2": public.EXTENDED_COMMANDS,
    "results of level 2": public.EXTENDED_RESULTS,
    "queries for a lease": public.LEASE_QUERIES,
    "states of a lease": public.LEASE_STATES,
    "times of leases": public.LEASE_TIMES,
    "found keys": public.FOUND_KEYS,
    "changes": public.WATCHED,
    "pages of a state": public.STATE_PAGES,
    "statuses": public.STATUSES,
    "times": public.TIMES,
}


def _pack_result(result: Any) -> set[bytes]:
    packed = {pack_result(result)}
    return packed | {pack_written(result.revision)} if isinstance(result, Written) else packed


def _pack_listing(listing: Listing) -> set[bytes]:
    packed = {pack_listing(listing)}
    if len(listing.items) == 1 and not listing.more:
        [item] = listing.items
        packed.add(pack_found(item.key, item.value, item.revision))
    return packed


# As in `internals`: all functions that pack, and the one that unpacks.
CODECS: dict[str, tuple[Callable[[Any], set[bytes]], Callable[[bytes], Any]]] = {
    **internals.CODECS,
    "commands": (lambda command: {pack_command(*command)}, unpack_command),
    "results": (_pack_result, unpack_result),
    "queries": (lambda query: {pack_query(query)}, unpack_query),
    "listings": (_pack_listing, unpack_listing),
    "commands of level 2": (lambda command: {pack_extended(*command)}, unpack_extended),
    "results of level 2": (lambda result: {pack_extended_result(result)}, unpack_extended_result),
    "queries for a lease": (lambda query: {pack_lease_query(query)}, unpack_lease_query),
    "states of a lease": (lambda state: {pack_lease_state(state)}, unpack_lease_state),
    "times of leases": (lambda ms: {pack_lease_times(list(ms.items()))}, unpack_lease_times),
    "found keys": (lambda found: {pack_found(*found[0], found[1])}, unpack_found),
    "changes": (lambda watched: {pack_watched(watched)}, unpack_watched),
    "pages of a state": (lambda page: {pack_watched(page)}, unpack_state_page),
    "statuses": (lambda status: {pack_status(status)}, unpack_status),
    "times": (lambda times: {pack_status(times)}, unpack_times),
}
