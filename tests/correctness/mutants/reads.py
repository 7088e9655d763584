"""Bugs of reads that a follower confirms, and of reads that overlap."""

from raftpi.raft import read_index, roles
from raftpi.raft.state import ReadState
from tests.correctness.mutants.details import mistake

mistake(
    "any_request_confirms",
    "every request for a read index confirms the leader",
    read_index._is_confirmed_by_sender,
    "message.request_id & CONFIRMS_LEADER != 0",
    "True",
    "L",
)
mistake(
    "two_are_a_quorum",
    "a request confirms a leader although the two are no quorum",
    read_index._is_confirmed_by_sender,
    "is_quorum(state.cluster, (state.replica_id, message.sender))",
    "True",
    "L",
)
mistake(
    "new_voters_confirm",
    "a request confirms a leader without a majority of the old voters",
    read_index._is_confirmed_by_sender,
    "is_quorum(state.cluster, (state.replica_id, message.sender))",
    "state.cluster.member(message.sender).voter"
    " and sum(member.voter for member in state.cluster.members) <= 3",
    "L",
)
mistake(
    "known_doubt_confirms",
    "a request confirms a leader that knows of its sender's doubt",
    read_index._is_confirmed_by_sender,
    "health.counts(state, message.sender)",
    "True",
    "L",
)
mistake(
    "new_leader_answers_at_once",
    "a request is answered before an entry of the leader's term is committed",
    read_index._is_confirmed_by_sender,
    "state.log.term_at(state.commit_index) == state.current_term",
    "True",
    "L",
)
mistake(
    "request_in_doubt_confirms",
    "a follower in doubt confirms its leader",
    read_index._send_request,
    "state.doubt_id == 0",
    "True",
    "L",
)
mistake(
    "old_copy_confirms",
    "a follower confirms its leader before a heartbeat has checked its log",
    read_index._send_request,
    "state.acknowledged_index > 0",
    "True",
    "L",
)
mistake(
    "late_read_index_used",
    "the answer to an earlier request serves later reads",
    read_index.on_request_read_index_response,
    "message.request_id & ~CONFIRMS_LEADER != state.reads.request_id",
    "False",
    "L",
)
mistake(
    "read_answer_commits",
    "a read index commits a follower's entry of another term",
    read_index.on_request_read_index_response,
    "state.log.term_at(message.index) == message.term",
    "True",
    "S",
)
mistake(
    "stranger_confirms",
    "a leader looks for the doubt of a replica that is no member",
    read_index._is_confirmed_by_sender,
    "message.sender in state.leadership.progress",
    "True",
    "V",
)
mistake(
    "follower_keeps_acknowledged",
    "a follower confirms a leader because of a heartbeat of an earlier term",
    roles.become_follower,
    "state.acknowledged_index = 0",
    "pass",
    "L",
)
mistake(
    "candidate_keeps_acknowledged",
    "a candidate that has lost confirms the winner because of a heartbeat of an earlier term",
    roles.become_candidate,
    "state.acknowledged_index = 0",
    "pass",
    "L",
)
mistake(
    "read_id_repeated",
    "later reads are requested with the id of earlier ones",
    read_index.forward_reads,
    "request_id += 1",
    "request_id += 0",
    "L",
)
mistake(
    "read_ids_restart",
    "the ids of requests for a read index are the same after each start",
    ReadState.__init__,
    "self.request_id = start_id",
    "self.request_id = 0",
    "L",
)
mistake(
    "request_confirms_other_reads",
    "a follower's request also confirms the leader for the reads that wait for a round",
    read_index.on_request_read_index,
    "(read,)",
    "(read, *(one for _, _, reads in state.reads.in_round for one in reads))",
    "L",
)
mistake(
    "read_joins_repeated_request",
    "a later read joins a request that is repeated, and gets the answer to its first copy",
    read_index.resend_request,
    "_send_request(state)",
    "state.reads.forwarded += [read_id for _, read_id in state.reads.waiting];"
    " state.reads.waiting = []; _send_request(state)",
    "L",
)
mistake(
    "read_joins_answer",
    "the answer to a request also serves the reads that began after it was sent",
    read_index.on_request_read_index_response,
    "for read_id in state.reads.forwarded:",
    "while state.reads.waiting: state.reads.forwarded.append(state.reads.waiting.pop()[1])\n"
    "    for read_id in state.reads.forwarded:",
    "L",
)
mistake(
    "read_joins_round",
    "a round of heartbeats also serves the reads that began after it was sent",
    read_index.answer_confirmed_reads,
    "_answer(state, reads, index)",
    "_answer(state, (*reads, *state.reads.waiting), index); state.reads.waiting = []",
    "L",
)
