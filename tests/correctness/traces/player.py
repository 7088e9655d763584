"""Runs a script: steps on a simulated cluster, each followed by the trace that it must cause.

A script is a text file. A line that begins with `> ` is a step, and `#` begins a comment. The lines
below a step are its trace: all journal lines of the nodes, and every message that arrives or is
lost. Heartbeats and their answers appear only after a step `heartbeats on`.

The first step creates the cluster. OPTIONS are pairs of a word and a number, see `OPTIONS`:

    nodes N OPTIONS                       create N nodes and elect a leader, without a trace
    bootstrapped N OPTIONS                the same, but switch all nodes off before the election
    log pi1 TERM…                         write entries of these terms, from index 2 on, to the disk
                                          of pi1, which is off and has seen the last of these terms
    log pi1 TERM… seen TERM               the same, but pi1 has seen a newer term

Events:

    run MILLISECONDS                      let time pass
    put KEY=VALUE at pi1 · get KEY at pi1 a client's request; the trace shows the result
    puts COUNT at pi1                     as many commands, without a trace
    puts COUNT of BYTES at pi1            the same, with values of this size
    cut pi1 pi2 · cut pi1>pi2             cut the connection in both directions, or in one
    isolate pi1 · heal                    cut all connections of pi1; repair all connections
    slow pi1>pi2 MILLISECONDS             delay messages in this direction, until `heal`
    block-queues pi1 · unblock-queues     drop each AppendEntries and InstallSnapshot to or from pi1
                                          before it is sent, and tell the sender; votes and
                                          heartbeats pass
    duplicate on · duplicate off          deliver every message twice
    reorder on · reorder off              let messages overtake each other, by up to 30 ms
    power-off pi1 · kill pi1              stop a node; after `kill`, its connections are closed
    start pi1 pi2 …                       start nodes
    replace-disk pi1                      give pi1, which is off, an empty disk
    lose-connection pi1 pi2               pi1 loses its connection to pi2
    transfer pi1 pi2                      ask pi1 to transfer its leadership to pi2
    member add pi4 at pi1                 change the membership, as in `raftpi member`
    sync-time pi1 MILLISECONDS            how long pi1's disk takes for a write from now on

Views, which change nothing:

    logs                                  the log of each node
    disks                                 what is durable on each node
    progress pi1                          what the leader pi1 knows about its followers
"""

from collections.abc import Callable

from raftpi.command import Get, Put, Stamp, pack_command, pack_query, unpack_listing
from raftpi.node.interfaces import (
    CommandCommitted,
    MembershipChangeStarted,
    NotLeader,
    OutcomeUnknown,
    QueryAnswered,
    RequestOutcome,
    RequestRejected,
    TransferStarted,
)
from raftpi.raft.configuration import PROFILES
from raftpi.raft.raft import Raft
from raftpi.raft.state import Limits
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.trace import Trace, Verbosity, format_time
from tests.correctness.traces.prepared_log import bootstrap_and_switch_off, write_log
from tests.correctness.traces.state_lines import disk_line, log_line, progress_line

STEP = "> "
QUIET = (": Heartbeat ", ": HeartbeatResponse ", ": Hello ")
MS_US = 1000
LONG_BYTES = 40
# The options of `nodes` and `bootstrapped`, with their defaults.
OPTIONS = {
    "seed": 1,
    "spares": 0,  # nodes that are not members yet
    "snapshots": 100_000,  # create one after this many entries
    "trailing": Limits().trailing_count,  # entries that stay in memory after a snapshot
    "inflight": Limits().inflight_count,  # unanswered AppendEntries to one follower
    "append": Limits().append_bytes,  # bytes in one AppendEntries, or one entry
    "leases": 0,  # 1: allow reads with a leader lease
    "prefer": 0,  # the node that should lead
}
# How traces name the result of a client's request.
RESULT_NAMES: dict[type, str] = {
    CommandCommitted: "Committed",
    QueryAnswered: "QueryAnswered",
    NotLeader: "NotLeading",
    RequestRejected: "Refused",
    OutcomeUnknown: "Lost",
    TransferStarted: "TransferBegun",
    MembershipChangeStarted: "ChangeBegun",
}


class Player:
    """Runs the steps of one script on its cluster."""

    def __init__(self) -> None:
        self._cluster: VirtualCluster | None = None
        self._lines: list[str] = []
        self._shows_heartbeats = False
        self._sequence = 0
        self._steps: dict[str, Callable[[list[str]], None]] = {
            "nodes": self._nodes,
            "bootstrapped": self._bootstrapped,
            "log": self._log,
            "run": self._run,
            "put": self._put,
            "puts": self._puts,
            "get": self._get,
            "cut": self._cut,
            "slow": self._slow,
            "isolate": lambda words: self._the_cluster.isolate(_id(words[0])),
            "heal": lambda words: self._the_cluster.heal(),
            "block-queues": self._block_queues,
            "unblock-queues": self._unblock_queues,
            "duplicate": self._duplicate,
            "reorder": self._reorder,
            "power-off": lambda words: self._the_cluster.crash(_id(words[0])),
            "kill": lambda words: self._the_cluster.crash(_id(words[0]), hint=True),
            "start": self._start,
            "replace-disk": lambda words: self._the_cluster.replace_disk(_id(words[0])),
            "lose-connection": self._lose_connection,
            "transfer": self._transfer,
            "member": self._member,
            "sync-time": self._sync_time,
            "logs": self._logs,
            "disks": self._disks,
            "progress": self._progress,
            "heartbeats": self._heartbeats,
        }

    def play(self, step: str) -> list[str]:
        """Run a step and return its trace. Raises KeyError for an unknown step."""
        self._lines = []
        words = step.split()
        self._steps[words[0]](words[1:])
        return self._lines

    def check(self) -> None:
        """Check the expensive invariants: compare all logs, and the state machines."""
        if self._cluster is not None:
            self._cluster.check_everything()

    @property
    def _the_cluster(self) -> VirtualCluster:
        assert self._cluster is not None, "a script begins with `nodes N`"
        return self._cluster

    def _add(self, line: str) -> None:
        if self._shows_heartbeats or not any(quiet in line for quiet in QUIET):
            self._lines.append(line.rstrip())

    # --- steps ------------------------------------------------------------------------------

    def _nodes(self, words: list[str]) -> None:
        trace = self._create(words)
        self._the_cluster.elect()
        self._the_cluster.run_for_us(200 * MS_US)
        trace.append("from here on")

    def _bootstrapped(self, words: list[str]) -> None:
        trace = self._create(words)
        bootstrap_and_switch_off(self._the_cluster)
        trace.append("from here on")

    def _create(self, words: list[str]) -> list[str]:
        """Create the cluster. Its trace begins once the returned list is not empty."""
        options = dict(zip(words[1::2], map(int, words[2::2]), strict=True))
        assert options.keys() <= OPTIONS.keys(), f"options are {', '.join(OPTIONS)}"
        options = OPTIONS | options
        trace: list[str] = []
        self._cluster = VirtualCluster(
            int(words[0]),
            options["seed"],
            spares=options["spares"],
            trace=Trace(lambda line: self._add(line) if trace else None, Verbosity.ALL),
            # The traces show only the messages and entries of Raft.
            feature_level=1,
            sends_probes=False,
            timing=PROFILES["wired"],
            lease_reads=options["leases"] == 1,
            limits=Limits(
                group_wait_us=0,  # the scripts decide what each AppendEntries contains
                trailing_count=options["trailing"],
                inflight_count=options["inflight"],
                append_bytes=options["append"],
            ),
            priorities={options["prefer"]: 1} if options["prefer"] else None,
            snapshot_entry_count=options["snapshots"],
        )
        return trace

    def _log(self, words: list[str]) -> None:
        terms = [int(word) for word in words[1:] if word != "seen"]
        entries = terms[:-1] if "seen" in words else terms
        write_log(self._the_cluster.boards[_id(words[0])], entries, current_term=terms[-1])

    def _start(self, words: list[str]) -> None:
        for word in words:
            self._the_cluster.start(_id(word))

    def _run(self, words: list[str]) -> None:
        self._the_cluster.run_for_us(round(float(words[0]) * MS_US))

    def _put(self, words: list[str]) -> None:
        key, _, value = words[0].partition("=")
        put = self._packed(key, value)
        self._the_cluster.submit(_id(words[2]), put, ClientRequest(self, " ".join(["put", *words])))

    def _puts(self, words: list[str]) -> None:
        value = "v" * (int(words[2]) if words[1] == "of" else 1)
        for number in range(int(words[0])):
            self._the_cluster.submit(_id(words[-1]), self._packed(f"many{number}", value), None)

    def _packed(self, key: str, value: str) -> bytes:
        self._sequence += 1
        stamp = Stamp(
            session_id=77, sequence=self._sequence, first_pending=self._sequence, began_index=0
        )
        return pack_command(stamp, Put(key=key.encode(), value=value.encode()))

    def _get(self, words: list[str]) -> None:
        query = pack_query(Get(key=words[0].encode()))
        self._the_cluster.ask(_id(words[2]), query, ClientRequest(self, " ".join(["get", *words])))

    def _cut(self, words: list[str]) -> None:
        network = self._the_cluster.network
        if len(words) == 1:
            source, _, target = words[0].partition(">")
            network.cut(_id(source), _id(target))
        else:
            network.cut(_id(words[0]), _id(words[1]))
            network.cut(_id(words[1]), _id(words[0]))

    def _slow(self, words: list[str]) -> None:
        source, _, target = words[0].partition(">")
        self._the_cluster.network.extra_delay_us[_id(source), _id(target)] = int(words[1]) * MS_US

    def _block_queues(self, words: list[str]) -> None:
        cluster = self._the_cluster
        cluster.network.protect(tuple(i for i in cluster.boards if i != _id(words[0])))
        cluster.network.conditions.sender_loss = 1.0

    def _unblock_queues(self, words: list[str]) -> None:
        network = self._the_cluster.network
        network.protect(())
        network.conditions.sender_loss = 0.0

    def _duplicate(self, words: list[str]) -> None:
        self._the_cluster.network.conditions.duplication = 1.0 if words == ["on"] else 0.0

    def _reorder(self, words: list[str]) -> None:
        self._the_cluster.network.conditions.reordering = 1.0 if words == ["on"] else 0.0

    def _lose_connection(self, words: list[str]) -> None:
        self._the_cluster.boards[_id(words[0])].lose_peer(_id(words[1]))

    def _transfer(self, words: list[str]) -> None:
        request = ClientRequest(self, f"transfer to {words[1]}")
        self._the_cluster.boards[_id(words[0])].transfer(request, _id(words[1]))

    def _member(self, words: list[str]) -> None:
        request = ClientRequest(self, f"member {words[0]} {words[1]}")
        board = self._the_cluster.boards[_id(words[3])]
        board.change_members(request, words[0], _id(words[1]))

    def _sync_time(self, words: list[str]) -> None:
        self._the_cluster.boards[_id(words[0])].device.sync_us = int(words[1]) * MS_US

    def _logs(self, words: list[str]) -> None:
        self._show_each_node(log_line)

    def _disks(self, words: list[str]) -> None:
        self._show_each_node(disk_line)

    def _show_each_node(self, line: Callable[[Raft], str]) -> None:
        for node_id, node in sorted(self._the_cluster.boards.items()):
            text = "is off" if node.node is None else line(node.node.raft)
            self._lines.append(f"pi{node_id}: {text}")

    def _progress(self, words: list[str]) -> None:
        state = self._the_cluster.node(_id(words[0])).raft.state
        for member in state.configuration.members if state.configuration is not None else ():
            if member.replica_id in state.leadership.progress:
                text = progress_line(state.leadership.progress[member.replica_id])
                self._lines.append(f"{member.name}: {text}")

    def _heartbeats(self, words: list[str]) -> None:
        self._shows_heartbeats = words == ["on"]

    def record_result(self, request: str, outcome: RequestOutcome) -> None:
        """Add the result of a client's request to the trace."""
        now_us = self._the_cluster.now_us
        text = RESULT_NAMES[type(outcome)]
        if isinstance(outcome, QueryAnswered):
            items = unpack_listing(outcome.body).items
            text += f" {_short(items[0].value)}" if items else " nothing"
        for name in ("index", "acks", "reason", "leader"):
            if hasattr(outcome, name):
                text += f" {name}={getattr(outcome, name)}"
        self._lines.append(f"{format_time(now_us)}  client   {request}: {text}")


class ClientRequest:
    """A request of a client, whose result appears in the trace."""

    def __init__(self, player: Player, request: str) -> None:
        self._player = player
        self._request = request

    def answer(self, outcome: RequestOutcome) -> None:
        self._player.record_result(self._request, outcome)


def replay(text: str) -> str:
    """Run a script, and return it with the traces that it causes now.

    Raises Violation or InvariantError if the cluster breaks an invariant.
    """
    player = Player()
    lines: list[str] = []
    for line in text.splitlines():
        if line.startswith(STEP):
            lines += ["", line] if lines and lines[-1] else [line]
            lines += player.play(line.removeprefix(STEP))
        elif line.startswith("#"):
            lines += ["", line] if lines and lines[-1] and not lines[-1].startswith("#") else [line]
    player.check()
    return "\n".join([*lines, ""])


def _id(name: str) -> int:
    return int(name.removeprefix("pi"))


def _short(value: bytes) -> str:
    return value.decode() if len(value) <= LONG_BYTES else f"<{len(value)} bytes>"
