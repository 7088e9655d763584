"""What a person must do about a node, as far as the leader's list of members tells."""

from raftpi.status import Condition, NodeStatus


def manual_action(status: NodeStatus, leader: NodeStatus | None) -> str:
    """Return the action that this node needs, or "".

    A node with an empty data directory cannot know whether it is new or has lost its data, and one
    that was removed while it was off does not know that. Without a leader, its own text is used.
    """
    if leader is None or status.cluster_id not in (0, leader.cluster_id):
        return status.needs_person
    is_member = status.id == leader.id or any(peer.id == status.id for peer in leader.peers)
    if status.condition == Condition.LOST_MEMORY.value:
        run = "run `make boards`, or by hand"
        if not is_member:
            return f"it is no member yet: {run} `raftpi member add {status.name}`"
        return (
            f"the data directory is empty, so it has no vote: {run} `raftpi member replace "
            f"{status.name}`. If the directory is on a disk that is not mounted, mount it and "
            "restart the daemon instead"
        )
    # A node that hears a leader may have been added after the leader sent its status.
    if is_member or status.leader or status.needs_person or not status.cluster_id:
        return status.needs_person
    return (
        "it is no longer a member: stop its daemon, or add it again with `make boards` (by hand: "
        f"delete its data directory, and run `raftpi member add {status.name}`)"
    )
