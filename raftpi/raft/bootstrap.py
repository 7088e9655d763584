"""How the first members form a cluster. This happens once, while all their directories are empty.

Each node sends its replica id to all others. When it knows all ids, it computes a hash of them,
which becomes the cluster id. When all nodes report the same cluster id, each starts its log with
the same entry at index 1: the bootstrap entry, a configuration with all first members.

A node that misses this moment gets the bootstrap entry from another one, if that entry contains its
replica id. If the entry is already compacted, the leader sends the log or a snapshot.

A node with an empty directory whose id is not in an existing cluster is new, or has lost its data.
It may have voted before, so it must not vote now. It waits until it is added as a new member.

A node that may not found a cluster computes no cluster id. So it never agrees, and no other node
can found one with it.
"""

from raftpi.raft.configuration import Configuration, Member, Timing
from raftpi.raft.log import EntryKind, LogEntry
from raftpi.raft.messages import Hello

HELLO_INTERVAL_US = 100_000
WAITING_INTERVAL_US = 1_000_000
# After this time without progress, a node says why it waits.
OVERDUE_US = 5_000_000
BOOTSTRAP_TERM = 1

NO_CLUSTER = (
    "no cluster was found: the data directory is empty, no node with data answers, and "
    'cluster.initial_state is "existing". Start the other nodes. If all have lost their data, '
    'restore a backup (`raftpi restore`), or set initial_state = "new" for an empty cluster'
)


class Bootstrap:
    """The state of one node with an empty data directory until it belongs to a cluster.

    `founded` is the first configuration, once the nodes have agreed on it. `lost_memory`: a cluster
    exists that does not contain this data directory. `feature_level` is the highest level that this
    node knows, which it tells the others.

    Invariant: at most one of the two is set, and it never changes again.
    """

    def __init__(
        self,
        *,
        replica_id: int,
        node_id: int,
        initial_members: tuple[tuple[int, str], ...],
        timing: Timing,
        machine_settings: bytes,
        now_us: int,
        lease_reads: bool = False,
        may_found: bool = True,
        no_cluster_text: str = NO_CLUSTER,
    ) -> None:
        """Start without knowing any other node.

        `initial_members` are the (node id, name) of all nodes in the configuration file, including
        this one. Without `may_found`, the node only joins a cluster that exists, and its `problem`
        is `no_cluster_text` while it finds none.
        """
        self.founded: Configuration | None = None
        self.lost_memory = False
        self.feature_level = 0
        self.may_found = may_found
        self._no_cluster_text = no_cluster_text
        # The id of an existing cluster or 0, and the nodes that reported it: replica id -> node id.
        self.cluster_id = 0
        self.reporting_nodes: dict[int, int] = {}
        self._replaced_clusters: set[int] = set()
        self._replica_id = replica_id
        self._node_id = node_id
        self._initial_members = tuple(sorted(initial_members))
        self._timing = timing
        self._machine_settings = machine_settings
        self._lease_reads = lease_reads
        self._settings_digest = settings_digest(
            self._initial_members, timing, machine_settings, lease_reads
        )
        self._hellos: dict[int, Hello] = {}
        self._next_hello_us = now_us
        self._progress_us = now_us
        self._is_overdue = False

    @property
    def finds_no_cluster(self) -> bool:
        """Whether this node can only join a cluster, and none has answered for a while."""
        return not self.may_found and self._is_overdue

    @property
    def problem(self) -> str:
        """Why this node cannot go on without a person, as an error message, or ""."""
        if not self.may_found:
            return self._no_cluster_text if self.finds_no_cluster else ""
        different = [
            hello.name
            for node_id, hello in sorted(self._hellos.items())
            if hello.settings_digest != self._settings_digest
        ]
        if different:
            return (
                "cannot create the cluster: the members or the [cluster] settings in raftpi.toml "
                f"differ between this node and {', '.join(different)}. "
                "They must be the same on all nodes"
            )
        undecided = [hello.name for _, hello in sorted(self._hellos.items()) if hello.view == 0]
        if undecided and self._is_overdue and not self.missing:
            return (
                f"cannot create the cluster without {', '.join(undecided)}: there, "
                'cluster.initial_state is "existing", a restore is not finished, or not all other '
                "nodes can be reached"
            )
        return ""

    @property
    def missing(self) -> tuple[str, ...]:
        """The names of the first members that have not sent a `Hello` yet."""
        return tuple(
            name
            for node_id, name in self._initial_members
            if node_id != self._node_id and node_id not in self._hellos
        )

    def next_deadline_us(self) -> int:
        """Return when `tick` must send the next messages."""
        return self._next_hello_us

    def tick(self, now_us: int) -> tuple[tuple[int, Hello], ...]:
        """Check whether all nodes agree, and return the messages that are due.

        Each is a pair of the receiver's node id and the `Hello`.
        """
        self._is_overdue = now_us - self._progress_us >= OVERDUE_US
        if self.founded is None and self.cluster_id == 0 and self._all_agree():
            self.founded = self._proposed_configuration()
        if self.founded is not None or now_us < self._next_hello_us:
            return ()
        self._next_hello_us = now_us + (
            WAITING_INTERVAL_US if self.lost_memory else HELLO_INTERVAL_US
        )
        hello = self._hello()
        return tuple(
            (node_id, hello) for node_id, _ in self._initial_members if node_id != self._node_id
        )

    def on_hello(self, hello: Hello, now_us: int) -> None:
        """Handle the `Hello` of another node."""
        if self.founded is not None:
            return
        if not hello.fresh:
            self._on_existing_cluster(hello, now_us)
            return
        if self.lost_memory:
            return
        if hello.node_id == self._node_id or not self._is_initial_member(hello.node_id):
            return
        before = self._proposed_configuration()
        self._hellos[hello.node_id] = hello
        if self._proposed_configuration() != before:
            self._next_hello_us = now_us
            self._progress_us = now_us

    def _on_existing_cluster(self, hello: Hello, now_us: int) -> None:
        self._replaced_clusters.add(hello.settings_digest)
        if hello.view in self._replaced_clusters:
            return
        self._progress_us = now_us
        self.cluster_id = hello.view
        self.reporting_nodes[hello.sender] = hello.node_id
        configuration = hello.configuration
        if configuration is not None and configuration.member(self._replica_id) is not None:
            if not self.lost_memory:
                self.founded = configuration
        elif not hello.is_member:
            self.lost_memory = True

    def _is_initial_member(self, node_id: int) -> bool:
        return any(member_id == node_id for member_id, _ in self._initial_members)

    def _proposed_configuration(self) -> Configuration | None:
        """Return the first configuration that follows from the known replica ids.

        Return None while one is missing, and always if this node may not found a cluster.
        """
        if not self.may_found:
            return None
        members: list[Member] = []
        for node_id, name in self._initial_members:
            if node_id == self._node_id:
                replica_id = self._replica_id
            elif node_id in self._hellos:
                replica_id = self._hellos[node_id].sender
            else:
                return None
            members.append(Member(replica_id=replica_id, node_id=node_id, name=name))
        return Configuration(
            cluster_id=cluster_id_of(members, self._settings_digest),
            members=tuple(members),
            timing=self._timing,
            lease_reads=self._lease_reads,
            machine_settings=self._machine_settings,
        )

    def _all_agree(self) -> bool:
        proposed = self._proposed_configuration()
        if proposed is None:
            return False
        for node_id, _ in self._initial_members:
            if node_id == self._node_id:
                continue
            hello = self._hellos[node_id]
            if hello.settings_digest != self._settings_digest or hello.view != proposed.cluster_id:
                return False
        return True

    def _hello(self) -> Hello:
        proposed = self._proposed_configuration()
        return Hello(
            sender=self._replica_id,
            receiver=self.feature_level,
            node_id=self._node_id,
            name=dict(self._initial_members)[self._node_id],
            fresh=True,
            view=proposed.cluster_id if proposed is not None else 0,
            settings_digest=self._settings_digest,
            configuration=None,
        )


def bootstrap_entry(configuration: Configuration) -> LogEntry:
    """Return the bootstrap entry: the first entry in the log of every first member."""
    return LogEntry(
        index=1, term=BOOTSTRAP_TERM, kind=EntryKind.CONFIGURATION, configuration=configuration
    )


def settings_digest(
    initial_members: tuple[tuple[int, str], ...],
    timing: Timing,
    machine_settings: bytes,
    lease_reads: bool = False,
) -> int:
    """Return a 64-bit hash of the settings that must be the same on all first members."""
    digest = FNV_OFFSET
    for node_id, name in initial_members:
        digest = _fnv(_fnv(digest, str(node_id).encode() + b":"), name.encode() + b"\n")
    numbers = f"{timing.heartbeat_us} {timing.election_min_us} {timing.election_max_us}\n"
    if lease_reads:
        numbers += "lease reads\n"
    return _fnv(_fnv(digest, numbers.encode()), machine_settings)


def cluster_id_of(members: list[Member], digest: int) -> int:
    """Return the cluster id that follows from these members and settings. It is never 0."""
    cluster_id = _fnv(FNV_OFFSET, str(digest).encode())
    for member in members:
        cluster_id = _fnv(cluster_id, f" {member.node_id} {member.replica_id}".encode())
    return cluster_id or 1


FNV_OFFSET = 0xCBF29CE484222325
FNV_PRIME = 0x100000001B3


def _fnv(digest: int, data: bytes) -> int:
    """Continue an FNV-1a hash of 64 bits.

    It is the same on every platform, and nothing here needs a cryptographic hash.
    """
    for byte in data:
        digest = ((digest ^ byte) * FNV_PRIME) & 0xFFFFFFFFFFFFFFFF
    return digest
