"""Each caption of a lesson is true at its time. test_tasks.py does the tasks."""

import re
from itertools import pairwise

import pytest

from playground.python.simulation.lessons import LESSONS
from playground.python.simulation.lessons.script import wait
from playground.python.simulation.run import LiveRun, Setup
from tests.integration.playground.simulation.captions import moments, played, repeat

ALL = (1, 2, 3, 4, 5)
FIRST_ENTRIES = [(1, "config"), (2, "no-op")]
# A minute and a half at 1/50 of real speed.
MAX_LENGTH_US = 1_800_000
# The hashes of the traces in release 0.2.0. Links that people have shared contain such hashes.
RELEASED_DIGESTS = {
    "figure-2": "ac474b3e71fed8a8",  # in release 0.9.0
    "election": "662bfe937c50ab61",
    "write": "6af2e1fc073c19c8",
    "split-vote": "e9af5acca9db4a75",
    "minority": "79f1be954e841606",
    "log-repair": "d308eb6f48d2fc43",
    "figure-8": "e834f7b7039d3b87",
    "pre-vote": "6a0315e189c3a869",
    "snapshot": "b6224b77cc388c49",
}

EXPLANATIONS = {
    "node": "five computers, the nodes",
    "cluster": "a cluster of five computers",
    "member": "the members: the nodes that belong to the cluster",
    "raftpi": "The nodes run raftpi, a program for",
    "board": "boards: small computers like the Raspberry Pi",
    "leader": "a leader, which decides the order",
    "follower": "The others are its followers",
    "Raft": "The rules for this are called Raft",
    "term": "divides time into numbered terms",
    "heartbeat": "a sign of life, the heartbeat",
    "timer": "election timer: how long it still waits",
    "log": "lists the changes in its log",
    "entry": "Each entry has a number",
    "index": "a number, its index",
    "no-op": "(no-op) is empty",
    "commit": "committed, and so final, when",
    "majority": "more than half of the nodes, a majority",
    "quorum": "a majority or quorum",
    "sync": "waits until it is there: this is a sync",
    "Figure 2": "These rules are listed in Figure 2",
    "pre-candidate": "it changes no term, and pi2 is only a pre-candidate",
    "candidate": "a candidate, a node that wants to lead",
    "RequestVote": "for their vote. This message, the RequestVote",
    "pre-vote": "whether they would vote for it. This is the pre-vote",
    "client": "A client, a program that uses the data",
    "AppendEntries": "sends the entry to the followers in an AppendEntries",
    "match index": "the last entry that it knows to be there",
    "next index": "the next index, the first entry to send",
    "commit index": "the last entry that it knew to be committed",
    "snapshot": "saves its data as a snapshot",
}


def links(messages):
    return sorted((message["from"], message["to"]) for message in messages)


def granted(answers):
    return links([one for one in answers if one["fields"]["granted"] == "true"])


def expiries(moment):
    """Return the nodes whose timer has expired since the caption before."""
    timeouts = [step for step in moment.steps if step.get("event") == "a timer expires"]
    return [step["node"] for step in timeouts]


def syncs(moment):
    return [step for step in moment.steps if step.get("event") == "its disk has finished some work"]


@pytest.mark.parametrize("name", LESSONS)
def test_a_lesson_is_short_and_its_actions_alone_give_the_same_run(name):
    run, captions = played(name)
    times_us = [time_us for time_us, _ in captions]
    assert 4 <= len(captions) <= 10
    assert times_us == sorted(set(times_us))
    assert times_us[-1] == run.now_us < times_us[0] + MAX_LENGTH_US
    assert re.search(r"Raft (paper|thesis) §\d", captions[-1][1])
    # The page links only these names.
    texts = " ".join([*(text for _, text in captions), LESSONS[name].difference])
    assert not re.search(r"(paper|thesis) \d", texts)
    assert re.search(r"paper|[Ff]igure", LESSONS[name].difference)
    assert not run.is_over
    again = repeat(run, run.now_us)
    assert (again.digest, again.steps) == (run.digest, run.steps)


@pytest.mark.parametrize("name", RELEASED_DIGESTS)
def test_a_lesson_gives_the_same_run_as_in_the_release(name):
    assert played(name)[0].digest == RELEASED_DIGESTS[name]


@pytest.mark.parametrize(("word", "explanation"), EXPLANATIONS.items())
def test_the_first_caption_with_a_word_explains_it(word, explanation):
    texts = [text for name in LESSONS for _, text in played(name)[1]]
    assert explanation in next(text for text in texts if re.search(rf"\b{word}", text))


def test_a_script_fails_if_its_condition_does_not_come():
    with pytest.raises(RuntimeError, match="has not happened"):
        wait(LiveRun(Setup(node_count=1)), lambda: False)


def test_figure_2():
    assert next(iter(LESSONS)) == "figure-2"
    why, start, logs, committed, expired, asked, voted, elected, end = moments("figure-2")

    assert why.says("five computers", "must agree", "elect a leader")
    assert why.each("leader") == dict.fromkeys(ALL, 1)

    assert start.says("gave pi1 their vote", "pi1 leads term 2")
    assert start.each("voted_for") == dict.fromkeys(ALL, 1)
    assert start.leaders() == start.after("figure-2 off", "timeout 3").leaders() == {1: 2}

    assert logs.says("Entry 1 (config)", "Entry 2 (no-op)")
    assert all(logs.log(node) == FIRST_ENTRIES for node in ALL)

    assert committed.says("is committed", "have it on disk")
    assert (
        committed.each("commit_index") == committed.each("durable_index") == dict.fromkeys(ALL, 2)
    )

    assert expired.says("pi3 becomes a candidate", "begins term 3, and votes for itself")
    assert [expired.nodes[3][name] for name in ("role", "term", "voted_for")] == ["candidate", 3, 3]

    assert asked.says("pi3 asks all others for their vote", "the RequestVote")
    assert links(asked.sent("RequestVote")) == [(3, 1), (3, 2), (3, 4), (3, 5)]
    assert asked.leaders() == {1: 2}

    assert voted.says("even the leader pi1", "All vote for pi3", "know no leader yet")
    assert voted.each("term") == voted.each("voted_for") == dict.fromkeys(ALL, 3)
    assert voted.each("leader") == dict.fromkeys(ALL, 0)
    assert all(voted.log(node) == FIRST_ENTRIES for node in ALL)

    assert elected.says("leader of term 3", "heartbeats at once", "the no-op")
    assert (elected.leaders(), len(elected.sent("Heartbeat"))) == ({3: 3}, 4)
    assert elected.log(3) == [*FIRST_ENTRIES, (3, "no-op")]

    assert end.says("All follow pi3")
    assert end.each("leader") == dict.fromkeys(ALL, 3)


def test_election():
    start, off, expired, candidate, voted, elected, end = moments("election")

    assert start.says("pi1 is the leader of term 2", "every 50 ms", "from 150 to 300 ms")
    assert start.leaders() == {1: 2}
    beats_us = [one["time_us"] for one in off.sent("Heartbeat") if one["to"] == 2]
    assert {later - earlier for earlier, later in pairwise(beats_us)} == {50_000}
    timers = [off.nodes[node]["timer"] for node in ALL[1:]]
    arrivals_us = {one["to"]: one["arrives_us"] for one in off.received("Heartbeat")}
    assert [start_us for start_us, _ in timers] == [arrivals_us[node] for node in ALL[1:]]
    timeouts_us = {end_us - start_us for start_us, end_us in timers}
    assert len(timeouts_us) == 4
    assert all(150_000 <= timeout_us <= 300_000 for timeout_us in timeouts_us)

    assert off.says("pi1 loses its power", "Nobody tells the followers")
    assert off.each("leader") == {2: 1, 3: 1, 4: 1, 5: 1}
    assert [step["node"] for step in expired.steps] == [2]

    assert expired.says("timer of pi2 expires first", "changes no term")
    assert expired.steps[0]["time_us"] == timers[0][1]
    assert links(expired.sent("RequestPreVote")) == [(2, 1), (2, 3), (2, 4), (2, 5)]
    assert set(expired.each("term").values()) == {2}

    assert candidate.says("not heard a leader for 150 ms", "pi2 becomes a candidate in term 3")
    promises = candidate.sent("RequestPreVoteResponse")
    assert granted(promises) == [(3, 2), (4, 2), (5, 2)]
    assert all(one["time_us"] >= arrivals_us[one["from"]] + 150_000 for one in promises)
    assert candidate.each("role") == {2: "candidate", 3: "follower", 4: "follower", 5: "follower"}
    assert candidate.each("term") == {2: 3, 3: 2, 4: 2, 5: 2}
    assert candidate.nodes[2]["voted_for"] == 2
    (own_vote,) = syncs(voted)
    assert [one["kind"] for one in own_vote["sent"]] == ["RequestVote"] * 4

    assert voted.says("pi3, pi4 and pi5 vote for pi2", "to disk before it answers")
    assert voted.each("voted_for") == {2: 2, 3: 2, 4: 2, 5: 2}
    assert all(voted.log(node) == FIRST_ENTRIES for node in ALL[1:])
    assert not voted.sent("RequestVoteResponse")
    assert granted([step["sent"][0] for step in syncs(elected)]) == [(3, 2), (4, 2), (5, 2)]

    assert elected.says("3 of 5 votes", "pi2 is the leader of term 3", "entry 3, a no-op")
    second_vote = elected.received("RequestVoteResponse")[1]
    assert elected.sent("Heartbeat")[0]["time_us"] == second_vote["arrives_us"]
    assert elected.leaders() == {2: 3}
    assert len(elected.sent("Heartbeat")) == 4
    assert elected.log(2) == [*FIRST_ENTRIES, (3, "no-op")]

    assert end.says("All running nodes follow pi2")
    assert end.each("leader") == {2: 2, 3: 2, 4: 2, 5: 2}
    assert end.nodes[1]["term"] == 2


def test_write():
    start, asked, appended, synced, committed, end = moments("write")

    assert start.says("pi1 is the leader of term 2", "only the leader", "the same two entries")
    assert start.leaders() == {1: 2}
    assert all(start.log(node) == FIRST_ENTRIES for node in ALL)
    assert "refused: it is not the leader" in start.after("write 2 x 1").answers()[0]

    assert asked.says("write x=1", "entry 3, at first only in memory")
    assert asked.log(1) == [*FIRST_ENTRIES, (2, "x=1")]
    assert asked.nodes[1]["durable_index"] == 2
    assert links(asked.sent("AppendEntries")) == [(1, 2), (1, 3), (1, 4), (1, 5)]
    assert "Here it does when an entry is sent" in LESSONS["write"].difference
    assert [(next_index, match) for _, next_index, match in asked.nodes[1]["progress"]] == [
        (4, 2)
    ] * 4

    assert appended.says("checked that its entry 2", "appended entry 3", "does not answer yet")
    for message in appended.received("AppendEntries"):
        assert (message["fields"]["prev_log_index"], message["fields"]["prev_log_term"]) == (2, 2)
    assert all(appended.log(node) == asked.log(1) for node in ALL)
    assert appended.each("durable_index") == {1: 3, 2: 2, 3: 2, 4: 2, 5: 2}
    assert not appended.sent("AppendEntriesResponse")
    assert appended.after("power 2", "start 2", span_us=0).log(2) == FIRST_ENTRIES

    assert synced.says("entry 3 on disk, so they answer", "is still 2", "The client waits")
    assert synced.each("durable_index") == dict.fromkeys(ALL, 3)
    assert len(synced.sent("AppendEntriesResponse")) == 4
    assert [match for _, _, match in synced.nodes[1]["progress"]] == [2, 2, 2, 2]
    assert asked.answers() == appended.answers() == synced.answers() == []

    assert committed.says("Two answers", "3 of 5 nodes have entry 3", "answers the client")
    assert sorted(match for _, _, match in committed.nodes[1]["progress"]) == [2, 2, 3, 3]
    assert committed.each("commit_index") == {1: 3, 2: 2, 3: 2, 4: 2, 5: 2}
    assert committed.answers() == ["hears from pi1: the write of x=1 is committed at index 3"]

    assert end.says("A heartbeat has told")
    assert end.each("commit_index") == dict.fromkeys(ALL, 3)
    assert not end.received("AppendEntries")


def test_split_vote():
    start, candidates, voted, tie, retry, end = moments("split-vote")

    assert start.says("no leader yet", "pi5 is off", "3 of 5", "switched off", "go first")
    assert start.each("role") == dict.fromkeys(ALL[:4], "follower")
    assert start.nodes[1]["voters"] == list(ALL)
    assert not start.has_pre_vote

    assert candidates.says("timers of pi1 and pi2", "candidates in term 2", "votes for itself")
    assert expiries(candidates) == [1, 2]
    assert candidates.each("role") == {1: "candidate", 2: "candidate", 3: "follower", 4: "follower"}
    assert candidates.each("term") == {1: 2, 2: 2, 3: 1, 4: 1}
    assert candidates.each("voted_for") == {1: 1, 2: 2, 3: 0, 4: 0}

    assert voted.says("pi3 gets the request of pi1 first", "pi1 to pi4 was lost")
    assert voted.each("voted_for") == {1: 1, 2: 2, 3: 1, 4: 2}
    assert (1, 4) in links([voted.messages[one["lost"]] for one in voted.steps if "lost" in one])

    assert tie.says("Each candidate has 2 votes", "other nodes refuse", "Term 2 gets no leader")
    answers = voted.received("RequestVoteResponse") + tie.received("RequestVoteResponse")
    assert granted(answers) == [(3, 1), (4, 2)]
    assert links(answers) == [(1, 2), (2, 1), (3, 1), (3, 2), (4, 2)]
    assert tie.each("role") == candidates.each("role")
    assert len(retry.steps) == 1

    (first,) = expiries(retry)
    assert retry.says(f"pi{first} becomes a candidate in term 3", "every node can vote again")
    assert retry.time_us == min(end_us for _, end_us in tie.each("timer").values())
    assert (retry.nodes[first]["role"], retry.nodes[first]["term"]) == ("candidate", 3)
    assert end.each("voted_for") == dict.fromkeys(ALL[:4], first)

    assert end.says(f"pi{first} is the leader of term 3")
    assert end.leaders() == {first: 3}


def test_minority():
    start, stuck, two_leaders, committed, stepped_down, repaired, end = moments("minority")
    old_log = [*FIRST_ENTRIES, (2, "x=1")]
    new_log = [*FIRST_ENTRIES, (3, "no-op"), (3, "x=2")]

    assert start.says("pi1 and pi2 cannot reach pi3, pi4 and pi5", "pi1 is the leader of term 2")
    assert start.cut == {(one, other) for one in ALL for other in ALL if (one < 3) != (other < 3)}
    assert start.leaders() == {1: 2}

    assert stuck.says("x=1", "pi1 and pi2 have it on disk as entry 3", "the client waits")
    assert stuck.log(1) == stuck.log(2) == old_log
    assert stuck.each("durable_index") == {1: 3, 2: 3, 3: 2, 4: 2, 5: 2}
    assert stuck.each("commit_index") == dict.fromkeys(ALL, 2)
    assert stuck.answers() == two_leaders.answers() == []

    assert two_leaders.says("got no heartbeats", "pi1 in term 2, and pi3 in term 3")
    assert {one["to"] for one in two_leaders.received("Heartbeat")} == {2}
    assert two_leaders.each("voted_for") == {1: 1, 2: 1, 3: 3, 4: 3, 5: 3}
    assert two_leaders.leaders() == {1: 2, 3: 3}

    assert committed.says("no-op as entry 3, and x=2 as entry 4", "pi1 still cannot commit")
    assert committed.log(3) == new_log
    assert committed.answers() == ["hears from pi3: the write of x=2 is committed at index 4"]
    assert committed.leaders() == {1: 2, 3: 3}
    assert committed.nodes[1]["commit_index"] == 2

    assert stepped_down.says("for 300 ms", "steps down", "x=1 may be committed or not")
    assert (stepped_down.leaders(), stepped_down.nodes[1]["term"]) == ({3: 3}, 2)
    heard_us = sorted(one["arrives_us"] for one in start.received("HeartbeatResponse")[-4:])
    assert stepped_down.time_us - 300_000 in heard_us
    (answer,) = stepped_down.answers()
    assert answer.endswith("x=1 may be committed or not")

    assert repaired.says("is repaired", "term 3, and follow pi3", "Their entry 3 is from term 2")
    assert not repaired.cut
    assert repaired.each("term") == repaired.each("leader") == dict.fromkeys(ALL, 3)
    assert repaired.log(1) == repaired.log(2) == old_log

    assert end.says("All logs are equal", "x=1 is gone")
    assert all(end.log(node) == new_log for node in ALL)
    assert end.each("durable_index") == dict.fromkeys(ALL, 4)
    assert repaired.answers() == end.answers() == []


def test_pre_vote():
    start, asked, back, again, ahead, deposed, end = moments("pre-vote")
    unplugged = {link for other in (1, 2, 4, 5, 6, 7) for link in ((3, other), (other, 3))}

    assert start.says("pi3 is unplugged", "pi1, the leader of term 2", "majority with pi2")
    assert (start.cut, start.leaders(), start.has_pre_vote) == (unplugged, {1: 2}, True)
    assert start.nodes[1]["voters"] == [1, 2, 3]

    assert asked.says("expired twice", "Nobody answered", "stays in term 2")
    assert expiries(asked).count(3) == 2
    assert links(asked.sent("RequestPreVote")) == [(3, 1), (3, 1), (3, 2), (3, 2)]
    assert not asked.sent("RequestPreVoteResponse")
    assert asked.each("term") == {1: 2, 2: 2, 3: 2}

    assert back.says("gets a heartbeat, and follows pi1", "the same as before")
    assert (1, 3) in links(back.received("Heartbeat"))
    assert (back.cut, back.each("term")) == (set(), start.each("term"))
    assert back.each("leader") == {1: 1, 2: 1, 3: 1}

    assert again.says("without pre-vote", "pi3 is unplugged again")
    assert (again.cut, again.has_pre_vote) == (unplugged, False)

    assert ahead.says("expired twice", "It is in term 4, and the others are in term 2")
    assert expiries(ahead).count(3) == 2
    assert not ahead.sent("RequestPreVote")
    assert ahead.each("role") == {1: "leader", 2: "follower", 3: "candidate"}
    assert ahead.each("term") == {1: 2, 2: 2, 3: 4}

    assert deposed.says("answered a heartbeat with term 4", "has no leader")
    assert deposed.says("gets an answer from a newer term")
    answer = deposed.received("HeartbeatResponse")[-1]
    assert (answer["from"], answer["fields"]["term"]) == (3, 4)
    assert (deposed.cut, deposed.leaders(), deposed.nodes[1]["term"]) == (set(), {}, 4)

    ((leader, term),) = end.leaders().items()
    assert end.says(f"pi{leader} leads term {term}")
    assert set(end.each("leader").values()) == {leader}
