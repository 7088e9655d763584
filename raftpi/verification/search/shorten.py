"""Removes all steps from a path to a fault that the fault does not need."""

import re

from raftpi.verification.search.exhaustive import EventPath
from raftpi.verification.search.state_space import ClusterState, StateSpace


def shorten(space: StateSpace, start: ClusterState, path: EventPath) -> EventPath:
    """Return a path to the same fault from which no single step can be removed.

    Raises ValueError if the given path leads to no fault.
    """
    start = space.unlimited(start)
    fault, path = replay(space, start, path)
    if not fault:
        raise ValueError("this way leads to no fault")
    size = max(1, len(path) // 2)
    while True:
        length = len(path)
        position = 0
        while position < len(path):
            other_fault, other = replay(space, start, path[:position] + path[position + size :])
            if _kind(other_fault) == _kind(fault) and len(other) < len(path):
                path = other
            else:
                position += size
        if size > 1:
            size //= 2
        elif len(path) == length:
            return path


def replay(space: StateSpace, start: ClusterState, path: EventPath) -> tuple[str, EventPath]:
    """Follow a path, without the steps that are not possible.

    Return the fault, or "", and the steps that were possible.
    """
    cluster = start
    taken: EventPath = []
    for position, event in path:
        if (position, event) not in space.events(cluster):
            continue
        after, fault = space.apply(cluster, position, event)
        if after is None:
            continue
        cluster = after
        taken.append((position, event))
        if fault:
            return fault, taken
    return "", taken


def _kind(fault: str) -> str:
    """Return the fault without numbers: a shorter path may lead to another term or node."""
    return re.sub(r"\d+", "N", fault)
