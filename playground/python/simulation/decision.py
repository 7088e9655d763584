"""Puts one call of `Raft.step` into a sentence: what the replica did, and why.

What it did is read from its states before and after the call, and from its messages. If several
reasons hold, the sentence names one of them.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from raftpi.raft import events
from raftpi.raft.configuration import is_quorum
from raftpi.raft.events import Event, Timer
from raftpi.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    Heartbeat,
    HeartbeatResponse,
    InstallSnapshot,
    InstallSnapshotResponse,
    Message,
    RequestPreVote,
    RequestPreVoteResponse,
    RequestVote,
    RequestVoteResponse,
    TimeoutNow,
)
from raftpi.raft.ready import Ready, Role
from raftpi.raft.roles import believes_leader_exists
from raftpi.raft.state import ProgressState, ReplicaState
from raftpi.system.wording import join_names

# More nodes than these are counted, not named.
MAX_NAME_COUNT = 4
# How a replica leaves each role to become a follower.
RETREATS = {
    Role.LEADER: "steps down",
    Role.CANDIDATE: "gives up its election",
    Role.PRE_CANDIDATE: "ends its pre-vote",
}
NOUNS = {
    "RequestPreVote": "pre-vote request",
    "RequestVote": "vote request",
    "Heartbeat": "heartbeat",
    "InstallSnapshot": "snapshot",
}


def noun(kind: str) -> str:
    """Return what a sentence calls a message of this kind."""
    return "answer" if kind.endswith("Response") else NOUNS.get(kind, kind)


def entries(first: int, last: int) -> str:
    """Return "entry 5" or "entries 5 to 7"."""
    return f"entry {last}" if first == last else f"entries {first} to {last}"


def listed(names: Sequence[str]) -> str:
    """Return "pi1, pi2 and pi3", or "5 nodes"."""
    if len(names) > MAX_NAME_COUNT:
        return f"{len(names)} nodes"
    return join_names(names)


@dataclass(slots=True)
class Decision:
    """One event of a replica with its results. `names` has the name of each replica id.

    `answered` are the nodes that got an answer then, also one that had waited for the disk. `label`
    is that of the newest entry, if it is new. `has_figure_2`: the elections are those of the paper.
    """

    before: ReplicaState
    event: Event
    ready: Ready
    after: ReplicaState
    names: Mapping[int, str]
    answered: Sequence[str]
    label: str
    has_figure_2: bool

    def sentence(self) -> str:
        """Return the sentence, or "" if the event is not worth one."""
        event = self.event
        if isinstance(event, Message):
            return self._message(event)
        match event:
            case Timer():
                return self._timer(event)
            case events.Persisted():
                return self._persisted()
            case events.Propose() if self.ready.index:
                return self._proposed()
            case events.ChangeMembership():
                return self._new_configuration()
            case events.ConnectionLost():
                return self._connection_lost(event.peer)
        return self._snapshot_work()

    # --- parts of sentences -------------------------------------------------------------------

    @property
    def _me(self) -> str:
        return self.names[self.after.replica_id]

    @property
    def _retreat(self) -> str:
        """How the replica has become a follower, or "" if it has not."""
        return RETREATS.get(self.before.role, "") if self.after.role is Role.FOLLOWER else ""

    @property
    def _subject(self) -> str:
        """The name, and the change of role that has come with what it does."""
        return f"{self._me} {self._retreat} and" if self._retreat else self._me

    @property
    def _sent(self) -> list[Message]:
        """The messages of this event, also those that wait for the disk."""
        return [*self.ready.messages, *self.ready.messages_after_persist]

    def _listed(self, replica_ids: Collection[int]) -> str:
        return listed(sorted([self.names[one] for one in replica_ids]))

    def _tally(self, voters: Collection[int]) -> str:
        """Say how far these voters are from a majority."""
        cluster = self.after.cluster
        if cluster.is_joint:
            return "it needs a majority of both old and new voters"
        return f"{len(voters)} of {len(cluster.voters())} voters is no majority yet"

    # --- timers and connections ---------------------------------------------------------------

    def _timer(self, timer: Timer) -> str:
        me, before, after = self._me, self.before, self.after
        if timer is Timer.HEARTBEAT:
            return f"{me} sends heartbeats, so that no follower starts an election"
        if timer is Timer.QUORUM and self._retreat:
            silence_ms = before.timing.election_max_us // 1000
            return f"{me} steps down: no majority has answered for {silence_ms} ms"
        if timer is not Timer.ELECTION or before.configuration is None:
            return ""
        if not before.may_campaign:
            return f"{me} only restarts its election timer: it is not a voter"
        reason = {
            Role.PRE_CANDIDATE: "its last pre-vote has timed out",
            Role.CANDIDATE: f"its election in term {before.current_term} has timed out",
        }.get(before.role, "its election timer has expired")
        if after.current_term > before.current_term:
            return f"{me} starts an election in term {after.current_term}: {reason}"
        return f"{me} asks who would vote for it (pre-vote): {reason}" if self._sent else ""

    def _connection_lost(self, peer: int) -> str:
        before, after = self.before, self.after
        if after.leader_id == before.leader_id:
            return f"{self._me} notices that its connection to {self.names[peer]} is closed"
        text = f"{self._me} loses the connection to its leader {self.names[peer]}"
        if after.timers.election_us == before.timers.election_us or not after.may_campaign:
            return text
        if after.timers.election_us == after.now_us:
            return f"{text}, so it tries at once to be elected"
        return f"{text}, so it shortens its election timer"

    # --- messages and their terms -------------------------------------------------------------

    def _message(self, message: Message) -> str:
        me, peer, before, after = self._me, self.names[message.sender], self.before, self.after
        what = f"the {noun(type(message).__name__)} of {peer}"
        for reason, count in after.refused_counts.items():
            if count != before.refused_counts.get(reason):
                return f"{me} ignores {what}: {reason}"
        if isinstance(message, RequestPreVote | RequestVote):
            return self._asked_to_vote(message, peer)
        if isinstance(message, RequestPreVoteResponse) and message.granted:
            return self._vote_arrives(message, peer)
        if message.term < before.current_term:
            verb = "rejects" if self._sent else "ignores"
            return f"{me} {verb} {what}: term {message.term} is over"
        if isinstance(message, Heartbeat | AppendEntries | InstallSnapshot | TimeoutNow):
            return self._from_leader(message, peer)
        if message.term > before.current_term:
            verb = self._retreat or f"moves to term {message.term}"
            return f"{me} {verb}: {peer} answers from the newer term {message.term}"
        if isinstance(message, RequestPreVoteResponse | RequestVoteResponse):
            return self._vote_arrives(message, peer)
        if before.role is not Role.LEADER:
            return f"{me} ignores {what}: it is no longer the leader"
        if message.sender not in before.leadership.progress:
            return f"{me} ignores {what}: {peer} is no longer a member"
        return self._leader_acts(message.sender) or self._from_follower(message, peer)

    # --- elections ----------------------------------------------------------------------------

    def _asked_to_vote(self, request: RequestPreVote | RequestVote, peer: str) -> str:
        subject, term = self._subject, request.term
        if not self._sent:
            return f"{subject} ignores the vote request of {peer}: {self._live_leader()}"
        answer = self._sent[0]
        assert isinstance(answer, RequestPreVoteResponse | RequestVoteResponse)
        is_real = isinstance(request, RequestVote)
        if not answer.granted:
            verb = "refuses its vote to" if is_real else "would not vote for"
            return f"{subject} {verb} {peer}: {self._refusal(request)}"
        if self._retreat:
            if is_real:
                return f"{subject} votes for {peer} in term {term}"
            return f"{subject} lets {peer} go first, so that the votes do not split"
        verb, reason = (
            ("votes", f"it has not voted in term {term} before")
            if is_real
            else (
                "would vote",
                f"term {term} is new" if self.has_figure_2 else "it hears no leader",
            )
        )
        return f"{subject} {verb} for {peer}: {reason}, and {peer}'s log is up to date"

    def _refusal(self, request: RequestPreVote | RequestVote) -> str:
        after, term = self.after, request.term
        is_real = isinstance(request, RequestVote)
        if is_real and term < after.current_term:
            return f"term {term} is over"
        if believes_leader_exists(after) and not self.has_figure_2:
            return self._live_leader()
        if is_real and after.voted_for:
            choice = self.names[after.voted_for].replace(self._me, "itself")
            return f"it has already voted for {choice} in term {term}"
        if not after.log.is_up_to_date(request.last_log_index, request.last_log_term):
            return "its own log is newer"
        if is_real:
            return f"term {term} has a leader already"
        return f"it is in term {after.current_term} already"

    def _live_leader(self) -> str:
        after = self.after
        if after.role is Role.LEADER:
            return "it is the leader itself"
        ago_ms = (after.now_us - after.timers.leader_contact_us) // 1000
        return f"it heard its leader {self.names[after.leader_id]} only {ago_ms} ms ago"

    def _vote_arrives(self, answer: RequestPreVoteResponse | RequestVoteResponse, peer: str) -> str:
        me, before, after = self._me, self.before, self.after
        is_real = isinstance(answer, RequestVoteResponse)
        if before.role is not (Role.CANDIDATE if is_real else Role.PRE_CANDIDATE):
            reason = {
                Role.LEADER: "it is the leader already",
                Role.CANDIDATE: "it is a candidate already",
            }.get(before.role, f"its {'election' if is_real else 'pre-vote'} is over")
            return f"{me} no longer needs the answer of {peer}: {reason}"
        votes = before.votes | {answer.sender: answer.granted}
        if after.role is before.role and after.votes != votes:
            return f"{me} ignores the answer of {peer}: it belongs to an earlier pre-vote"
        voters = before.cluster.voters()
        if self._retreat:
            refusing = self._listed([one for one in voters if votes.get(one) is False])
            return f"{me} {self._retreat}: without {refusing} it can get no majority"
        granting = [one for one in voters if votes.get(one)]
        if after.role is before.role:
            vote = "vote" if is_real else "pre-vote"
            verb = f"gets the {vote} of" if answer.granted else f"gets no {vote} from"
            return f"{me} {verb} {peer}: {self._tally(granting)}"
        names, term = self._listed(granting), after.current_term
        if is_real:
            return f"{me} becomes the leader of term {term}: {names} voted for it, a majority"
        return f"{me} starts an election in term {term}: {names} would vote for it"

    # --- a follower ---------------------------------------------------------------------------

    def _from_leader(
        self, message: Heartbeat | AppendEntries | InstallSnapshot | TimeoutNow, peer: str
    ) -> str:
        me, before, after = self._me, self.before, self.after
        if isinstance(message, TimeoutNow):
            term = after.current_term
            return f"{me} starts an election in term {term} at once: its leader {peer} asks for it"
        deleted = self._deleted(message) if isinstance(message, AppendEntries) else ""
        if self._retreat:
            verb = f"{self._subject} deletes {deleted}" if deleted else f"{me} {self._retreat}"
            return f"{verb}: {peer} is the leader of term {message.term}"
        if deleted:
            conflicts = "it conflicts" if deleted.startswith("entry") else "they conflict"
            return f"{me} deletes {deleted}: {conflicts} with the leader's log"
        if isinstance(message, AppendEntries):
            return self._append_entries(message, peer)
        if isinstance(message, InstallSnapshot):
            index = message.snapshot.index
            if not self.ready.chunks_received:
                return self._needless_snapshot(index)
            return f"{me} receives {_chunk(message)} of {peer}, up to entry {index}"
        if after.leader_id != before.leader_id or after.configuration is None:
            return f"{me} follows {peer}: the heartbeat shows that {peer} leads term {message.term}"
        if after.commit_index > before.commit_index:
            return f"{me} learns from the heartbeat that entry {after.commit_index} is committed"
        return f"{me} restarts its election timer: it has heard from its leader {peer}"

    def _deleted(self, message: AppendEntries) -> str:
        """Name the entries that this message has replaced, or return ""."""
        old, new = self.before.log, self.after.log
        for entry in message.entries:
            if old.term_at(entry.index) not in (0, new.term_at(entry.index)):
                return entries(entry.index, old.last_index)
        return ""

    def _append_entries(self, message: AppendEntries, peer: str) -> str:
        me, before, after = self._me, self.before, self.after
        (answer,) = self._sent
        assert isinstance(answer, AppendEntriesResponse)
        index, end = message.prev_log_index, before.log.last_index
        if not answer.success:
            verb = "rejects the entries" if message.entries else f"cannot confirm entry {index}"
            if answer.conflict_term:
                terms = f"term {answer.conflict_term}, not {message.prev_log_term}"
                return f"{me} {verb}: its entry {index} has {terms}"
            if not end:
                return f"{me} {verb}: its log is empty"
            gap = f"they follow entry {index}, but " if message.entries else ""
            return f"{me} {verb}: {gap}its log ends at entry {end}"
        if after.log.last_index > end:
            new = entries(end + 1, after.log.last_index)
            if before.is_voter and not after.is_voter:
                return f"{me} appends {new}: in this configuration it is no longer a voter"
            return f"{me} appends {new} from {peer}, and answers only after the sync to its disk"
        if message.entries:
            return f"{me} appends nothing: it has entry {message.entries[-1].index} already"
        if after.commit_index > before.commit_index:
            return f"{me} learns from {peer} that entry {after.commit_index} is committed"
        return f"{me} tells {peer} that their logs match on disk up to index {answer.match_index}"

    # --- a leader -----------------------------------------------------------------------------

    def _proposed(self) -> str:
        first, last = self.ready.index, self.after.log.last_index
        what, it = (self.label, "it") if first == last else (f"{last - first + 1} writes", "them")
        text = f"{self._me} appends {what} as {entries(first, last)}"
        receivers = {message.receiver for message in self._sent}
        return f"{text}, and sends {it} to {self._listed(receivers)}" if receivers else text

    def _from_follower(self, answer: Message, peer: str) -> str:
        """Explain an answer after which the leader has committed nothing."""
        me, sender = self._me, answer.sender
        known = self.before.leadership.progress[sender].match_index
        progress = self.after.leadership.progress[sender]
        index = progress.match_index
        appends = [one for one in self._sent if isinstance(one, AppendEntries)]
        if isinstance(answer, HeartbeatResponse):
            if self.ready.chunks_wanted:
                return f"{me} reads its snapshot again: {peer} has not confirmed it"
            if appends:
                last = self.after.log.last_index
                return f"{me} asks {peer} what has arrived: {peer} has not confirmed entry {last}"
            return f"{me} notes the answer of {peer}: it leads only as long as a majority answers"
        if isinstance(answer, InstallSnapshotResponse) and not answer.installed:
            return f"{me} learns that {peer} has {answer.offset_bytes} bytes of the snapshot"
        if isinstance(answer, AppendEntriesResponse) and not answer.success:
            if not appends:
                return f"{me} ignores the rejection of {peer}: it answers an earlier message"
            first = appends[0].prev_log_index + 1
            return (
                f"{me} goes back to entry {first} and tries again: the log of {peer} did not match"
            )
        if index > known and (text := self._old_entry(index)):
            return text
        if appends:
            new = entries(appends[0].prev_log_index + 1, appends[-1].entries[-1].index)
            return f"{me} sends {new} to {peer}: their logs match before that"
        if index == known:
            return f"{me} learns nothing new from the answer of {peer}"
        if sender not in self.before.cluster.voters():
            return f"{me} learns that {peer} has entry {index} on disk: a learner does not count"
        return f"{me} learns that {peer} has entry {index} on disk: {self._copies(index)}"

    def _holders(self, index: int) -> list[int]:
        """Return the voters of which the leader knows that they have this entry on disk."""
        after = self.after
        stored = {peer: one.match_index for peer, one in after.leadership.progress.items()}
        stored[after.replica_id] = after.durability.durable_index
        return [one for one in after.cluster.voters() if stored[one] >= index]

    def _copies(self, index: int) -> str:
        if index <= self.after.commit_index:
            return "the entry is committed already"
        return self._tally(self._holders(index))

    def _old_entry(self, index: int) -> str:
        """Explain why an entry that a majority has is not committed (paper 5.4.2), or return ""."""
        after = self.after
        if index <= after.commit_index or not is_quorum(after.cluster, self._holders(index)):
            return ""
        reason = "a majority has it, but it is from an earlier term"
        return f"{self._me} does not commit entry {index} yet: {reason}"

    def _leader_acts(self, peer: int = 0) -> str:
        """Explain what a leader does once it knows of more copies, or return ""."""
        me, before, after = self._me, self.before, self.after
        if self._retreat:
            return f"{me} steps down: the configuration without it is committed"
        if text := self._new_configuration():
            return text
        first, last = before.commit_index + 1, after.commit_index
        if first <= last and after.log.term_at(first) != after.current_term:
            what = f"entry {last} of its own term, and so all before it"
            return f"{me} commits {what}: a majority has it on disk"
        if first <= last:
            holders, it = self._holders(last), "it" if first == last else "them"
            reason = f"{self._listed(holders)} have {it} on disk, a majority"
            if len(holders) == 1:
                reason = f"the only voter has {it} on disk"
            return f"{me} commits {entries(first, last)}: {reason}"
        if self.ready.chunks_wanted and (
            peer and before.leadership.progress[peer].state is not ProgressState.SNAPSHOT
        ):
            name = self.names[peer]
            return f"{me} must send its snapshot: it has deleted the entries that {name} needs"
        return ""

    def _new_configuration(self) -> str:
        """Explain the configuration that the leader has appended, or return ""."""
        me, old, new = self._me, self.before.cluster, self.after.cluster
        if new is old:
            return ""
        if old.is_joint:
            return f"{me} appends the new configuration: the joint one is committed"
        for member in new.members:
            name, known = member.name, old.member(member.replica_id)
            if known is None:
                return f"{me} adds {name} as a learner: it must catch up before it may vote"
            if member.voter and not known.voter:
                return f"{me} appends a joint configuration in which {name} votes: it has caught up"
            if known.voter and not member.voter:
                reason = "old and new voters must agree"
                return f"{me} appends a joint configuration to remove {name}: {reason}"
        gone = [one.replica_id for one in old.members if not new.member(one.replica_id)]
        return f"{me} appends a configuration without the learner {self._listed(gone)}"

    # --- the disk -----------------------------------------------------------------------------

    def _persisted(self) -> str:
        me, before, after = self._me, self.before, self.after
        if before.role is Role.LEADER and (text := self._leader_acts()):
            return text
        if after.role is Role.LEADER and before.role is Role.CANDIDATE:
            return f"{me} becomes the leader of term {after.current_term}: it is the only voter"
        if after.votes != before.votes:
            return f"{me} has its own vote on disk, and only now asks the others for theirs"
        first = max(before.durability.durable_index, after.snapshot_index) + 1
        last, stored = after.durability.durable_index, after.durability.durable_hard_state
        if first <= last and after.role is Role.LEADER:
            reason = self._copies(last) if after.is_voter else "it is leaving, and does not count"
            text = f"{me} has {entries(first, last)} on its own disk: {reason}"
            return self._old_entry(last) or text
        if first <= last:
            text = f"{me} has {entries(first, last)} on disk"
        elif before.durability.durable_index < last:
            text = f"{me} has noted the snapshot in its log on disk"
        elif stored == before.durability.durable_hard_state:
            text = f"{me} has finished a write to its disk"
        elif stored.voted_for:
            choice = self.names[stored.voted_for].replace(me, "itself")
            text = f"{me} has its vote for {choice} on disk"
        else:
            text = f"{me} has the new term {stored.term} on disk"
        return f"{text}, and only now answers {listed(self.answered)}" if self.answered else text

    def _snapshot_work(self) -> str:
        me, old, new = self._me, self.before.log, self.after.log
        match self.event, self._sent:
            case events.SnapshotSaved(snapshot), _:
                text = f"{me} has a snapshot up to entry {snapshot.index} on disk"
                if new.first_index == old.first_index:
                    return text
                return f"{text}, and deletes {entries(old.first_index, new.snapshot_index)}"
            case events.ChunkRead(), [InstallSnapshot() as chunk]:
                peer, index = self.names[chunk.receiver], chunk.snapshot.index
                return f"{me} sends {peer} {_chunk(chunk)} in place of {entries(1, index)}"
            case events.ChunkStored(offset_bytes=offset_bytes), _:
                return f"{me} has {offset_bytes} bytes of the snapshot, and asks for more"
            case events.SnapshotReceived(snapshot), _:
                if self.ready.refusal:
                    return self._needless_snapshot(snapshot.index)
                replaced = entries(1, snapshot.index)
                return f"{self._subject} installs the snapshot in place of {replaced}"
        return ""

    def _needless_snapshot(self, index: int) -> str:
        return f"{self._me} does not need the snapshot: it has committed entry {index} already"


def _chunk(chunk: InstallSnapshot) -> str:
    return "the snapshot" if len(chunk.data) == chunk.size_bytes else "a part of the snapshot"
