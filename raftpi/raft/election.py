"""Leader election: pre-vote, vote, and early elections (paper 5.2, 5.4.1, thesis 9.6).

A replica first asks in a pre-vote whether it could win. Only then does it start an election, so a
replica that was disconnected does not increase the term of the others when it returns.

Normally a follower waits for its election timeout. When the process of the leader ends, its
operating system closes the connections. Followers take that as a hint and start the pre-vote early,
see `on_connection_lost`.
"""

from raftpi.raft import health, replication, roles
from raftpi.raft.configuration import VoteOutcome, vote_outcome
from raftpi.raft.messages import (
    RequestPreVote,
    RequestPreVoteResponse,
    RequestVote,
    RequestVoteResponse,
    TimeoutNow,
)
from raftpi.raft.ready import Role
from raftpi.raft.state import ReplicaState


def on_election_timeout(state: ReplicaState) -> None:
    """Start a pre-vote when the election timeout expires (thesis 9.6)."""
    if _may_ask_for_votes(state):
        start_pre_vote(state)
    else:
        roles.reset_election_deadline(state)
    if state.timing.has_long_timeout:
        _answer_refused_pre_vote(state, state.timers.leader_contact_us)


def start_pre_vote(state: ReplicaState) -> None:
    """Become a pre-candidate, and ask all other voters."""
    roles.become_pre_candidate(state)
    state.pre_vote_count += 1
    request_votes(state)
    _count_pre_votes(state)


def request_votes(state: ReplicaState) -> None:
    """Ask each voter that has not answered yet for its pre-vote, or for its vote."""
    state.timers.heartbeat_us = state.now_us + state.timing.heartbeat_us
    for peer in state.cluster.voters():
        if peer in state.votes:
            continue
        if state.role is Role.PRE_CANDIDATE:
            state.send(
                RequestPreVote(
                    sender=state.replica_id,
                    receiver=peer,
                    term=state.current_term + 1,
                    last_log_index=state.log.last_index,
                    last_log_term=state.log.last_term,
                )
            )
        else:
            state.send_after_persist(
                RequestVote(
                    sender=state.replica_id,
                    receiver=peer,
                    term=state.current_term,
                    last_log_index=state.log.last_index,
                    last_log_term=state.log.last_term,
                    leadership_transfer=state.is_successor,
                )
            )


def repeats_requests(state: ReplicaState) -> bool:
    """Return whether `request_votes` is due again after each heartbeat interval.

    Otherwise one lost message would cost a whole timeout. A replica has asked for votes if it
    counts its own.
    """
    return (
        state.replica_id in state.votes
        and state.timing.has_long_timeout
        and _may_ask_for_votes(state)
    )


def on_own_vote_durable(state: ReplicaState) -> None:
    """Count the candidate's own vote once it is durable, and request the votes of the others.

    The election timer starts now. The requests also name the end of this log, so that must be
    durable too. Otherwise the candidate could lose entries in a restart, and still win with votes
    that were granted to the longer log.
    """
    if state.replica_id in state.votes:
        return
    if state.durability.durable_hard_state != state.hard_state:
        return
    state.votes[state.replica_id] = True
    roles.reset_election_deadline(state)
    request_votes(state)
    _count_votes(state)


def on_request_pre_vote(state: ReplicaState, message: RequestPreVote) -> None:
    """Grant a pre-vote if no leader is alive and the sender's log is up-to-date (thesis 9.6)."""
    granted = (
        message.term > state.current_term
        and state.doubt_id == 0
        and not roles.believes_leader_exists(state)
        and state.log.is_up_to_date(message.last_log_index, message.last_log_term)
    )
    state.send(
        RequestPreVoteResponse(
            sender=state.replica_id,
            receiver=message.sender,
            term=message.term if granted else state.current_term,
            granted=granted,
        )
    )
    if granted:
        _yield_to(state, message)
    elif roles.believes_leader_exists(state):
        state.refused_pre_vote = (state.now_us, message)


def on_request_pre_vote_response(state: ReplicaState, message: RequestPreVoteResponse) -> None:
    """Count an answer to the pre-vote under way. Ignore answers to earlier ones."""
    if state.role is not Role.PRE_CANDIDATE:
        return
    if message.granted and message.term != state.current_term + 1:
        return
    state.votes[message.sender] = message.granted
    _count_pre_votes(state)


def on_request_vote(state: ReplicaState, message: RequestVote) -> None:
    """Vote at most once in each term, and only for an up-to-date log (paper 5.2, 5.4.1)."""
    granted = (
        message.term == state.current_term
        and state.doubt_id == 0
        and (state.voted_for == message.sender or (state.voted_for == 0 and state.leader_id == 0))
        and (message.leadership_transfer or not roles.believes_leader_exists(state))
        and state.log.is_up_to_date(message.last_log_index, message.last_log_term)
    )
    if granted:
        state.voted_for = message.sender
        if state.role is Role.PRE_CANDIDATE:
            roles.become_follower(state, state.current_term, 0)
        roles.reset_election_deadline(state)
    state.send_after_persist(
        RequestVoteResponse(
            sender=state.replica_id,
            receiver=message.sender,
            term=state.current_term,
            granted=granted,
        )
    )


def on_request_vote_response(state: ReplicaState, message: RequestVoteResponse) -> None:
    """Count a vote for the current term."""
    if state.role is not Role.CANDIDATE:
        return
    state.votes[message.sender] = message.granted
    _count_votes(state)


def on_timeout_now(state: ReplicaState, message: TimeoutNow) -> None:
    """Start an election at once, without a pre-vote: the leader asks for it (thesis 3.10)."""
    if not state.is_voter:
        state.refuse("TimeoutNow to a learner")
        return
    if state.doubt_id != 0:
        state.refuse("TimeoutNow to a replica in doubt")
        return
    if not health.has_space(state):
        state.refuse("TimeoutNow to a full card")
        return
    roles.become_candidate(state, is_successor=True)


def on_connection_lost(state: ReplicaState, peer: int) -> None:
    """Prepare an early pre-vote if `peer` is the leader, because it has probably died.

    This replica then no longer believes that a leader exists. It starts the pre-vote at once, or
    after a few random milliseconds if more than two voters are left. A message from the leader
    cancels that.

    Votes follow the same rules as always, so this is safe for the log. It is not safe for leases,
    which rely on voters that wait (thesis 6.4.1). With `lease_reads`, a lost connection has no
    effect.
    """
    if peer != state.leader_id:
        return
    if state.cluster.lease_reads:
        return
    roles.drop_reads(state)
    state.leader_id = 0
    state.hint_attempts_left = state.limits.hint_attempt_count
    # If two of three voters are left, neither can win without the other: no split vote is possible.
    longest_us = state.limits.hint_delay_us if len(state.cluster.voters()) > 3 else 0
    hinted_us = state.now_us + state.random_us(0, longest_us)
    if state.timers.election_us is None or hinted_us < state.timers.election_us:
        state.timers.election_us = hinted_us
    _answer_refused_pre_vote(state, state.now_us - state.limits.hint_retry_us)


def _may_ask_for_votes(state: ReplicaState) -> bool:
    return state.may_campaign and state.doubt_id == 0 and health.disk_allows_campaign(state)


def _answer_refused_pre_vote(state: ReplicaState, after_us: int) -> None:
    """Answer a follower again that has missed the leader a moment earlier, and was refused."""
    refused, state.refused_pre_vote = state.refused_pre_vote, None
    if refused is not None and refused[0] > after_us:
        on_request_pre_vote(state, refused[1])


def _count_pre_votes(state: ReplicaState) -> None:
    outcome = vote_outcome(state.cluster, state.votes)
    if outcome is VoteOutcome.WON:
        roles.become_candidate(state, is_successor=False)
    elif outcome is VoteOutcome.LOST:
        _abandon_election(state)


def _count_votes(state: ReplicaState) -> None:
    if state.replica_id not in state.votes:
        return
    outcome = vote_outcome(state.cluster, state.votes)
    if outcome is VoteOutcome.WON:
        voters = [voter for voter in sorted(state.votes) if state.votes[voter]]
        roles.become_leader(state)
        replication.begin_leadership(state, voters)
    elif outcome is VoteOutcome.LOST:
        _abandon_election(state)


def _abandon_election(state: ReplicaState) -> None:
    """Become a follower again, because a majority refused."""
    roles.become_follower(state, state.current_term, 0)
    if state.hint_attempts_left > 0:
        roles.reset_hint_deadline(state)


def _yield_to(state: ReplicaState, message: RequestPreVote) -> None:
    """Let a better pre-candidate go first, so that two simultaneous ones do not split the votes.

    Messages between two replicas arrive in order. So the weaker pre-candidate receives the other's
    request before its grant, and becomes a follower.
    """
    theirs = (message.last_log_term, message.last_log_index, message.sender)
    ours = (state.log.last_term, state.log.last_index, state.replica_id)
    if state.role is Role.PRE_CANDIDATE and theirs > ours:
        roles.become_follower(state, state.current_term, 0)
        if state.hint_attempts_left > 0:
            roles.reset_hint_deadline(state)
    elif state.role is Role.FOLLOWER and state.hint_attempts_left > 0:
        roles.reset_hint_deadline(state)
