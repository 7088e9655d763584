"""No command ends a node. If an entry fails nevertheless, the node says how to go on."""

import pytest

from raftpi.command import Put
from raftpi.coordination import EndLease, Lock, NoLease
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.node.failed_entry import EntryFailed
from tests.unit.node.coordination.cluster import Session, new_cluster


@pytest.mark.parametrize("command", [Lock(name=b"l", lease=0), EndLease(lease=0, by_owner=False)])
def test_the_lease_0_is_a_lease_that_does_not_exist(command):
    session = Session(new_cluster(1))
    assert session.run(command) == NoLease()


def test_a_node_names_the_entry_that_fails_and_the_way_out(monkeypatch):
    cluster = new_cluster(2)
    index = cluster.node(cluster.leader()).raft.state.log.last_index + 1
    monkeypatch.setattr(KeyValueMachine, "apply_all", lambda *_: {}[0])
    with pytest.raises(EntryFailed, match=f"log entry {index} cannot be applied") as caught:
        Session(cluster).ask(Put(key=b"a", value=b"v"))
    assert "`raftpi recover --before-failed-entry`" in str(caught.value)
    assert isinstance(caught.value.__cause__, KeyError)
