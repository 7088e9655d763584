"""The frame in which a leader tells the other members that it commits nothing.

It has the form of the frames in `peer_protocol.py`. Releases before 0.9.0 count and drop it.
"""

from typing import NamedTuple

import msgpack

from raftpi.transport.peer_protocol import VERSION

CODE = 18


class CommitNotice(NamedTuple):
    """The leader `node_id` of `term` has waited `wait_us` for a commit."""

    cluster_id: int
    node_id: int
    term: int
    wait_us: int


def pack_commit_notice(notice: CommitNotice) -> bytes:
    """Return the bytes of the frame."""
    fields = (notice.node_id, notice.term, notice.wait_us)
    packed: bytes = msgpack.packb((VERSION, notice.cluster_id, CODE, *fields))
    return packed


def unpack_commit_notice(data: bytes) -> CommitNotice | None:
    """Return the notice in `data`, or None if the bytes are anything else."""
    try:
        version, cluster_id, code, node_id, term, wait_us = items = msgpack.unpackb(data)
    except (ValueError, TypeError, OverflowError, msgpack.UnpackException):
        return None
    if type(items) is not list or not all(type(item) is int and item >= 0 for item in items):
        return None
    if (version, code) != (VERSION, CODE):
        return None
    return CommitNotice(cluster_id, node_id, term, wait_us)
