"""Requests as a client sends them."""

from raftpi.transport.client_protocol import (
    Request,
    is_for_one_cluster,
    pack_request,
    with_cluster_id,
)


def frame_for(request: Request, cluster_id: int) -> bytes:
    """Return the packed request, with the id of its cluster if it needs one."""
    frame = pack_request(request)
    return with_cluster_id(frame, cluster_id) if is_for_one_cluster(frame) else frame
