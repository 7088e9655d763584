"""Each caption of the lessons about logs is true at its time, and so is what it suggests to try."""

from raftpi.command import List, pack_query, unpack_listing
from tests.integration.playground.simulation.captions import moments, repeat
from tests.integration.playground.simulation.test_lessons import ALL, FIRST_ENTRIES, granted, links

X = (2, "x=1")


def progress(moment, leader):
    """Return next and match index of each follower."""
    return {node: tuple(indexes) for node, *indexes in moment.nodes[leader]["progress"]}


def on_disk(moment, index, entry):
    """Return the nodes, running or not, that have this entry on disk."""
    durable = [node for node in ALL if moment.nodes[node]["durable_index"] >= index]
    return [node for node in durable if moment.log(node)[index - 1] == entry]


def lost(moment, kind):
    messages = [moment.messages[step["lost"]] for step in moment.steps if "lost" in step]
    return links([message for message in messages if message["kind"] == kind])


def between(messages, sender, receiver):
    return [one for one in messages if (one["from"], one["to"]) == (sender, receiver)]


def fields(message, *names):
    return tuple(message["fields"][name] for name in names)


def checked(append):
    """Return index and term of the entry that an AppendEntries asks the follower to check."""
    return fields(append, "prev_log_index", "prev_log_term")


def data(moment, node):
    """Return the keys and values in a node's state machine."""
    machine = repeat(moment.run, moment.time_us).cluster.node(node).machine
    listing = unpack_listing(machine.query(pack_query(List(prefix=b"", after=b"", limit=10))))
    return {item.key.decode(): item.value.decode() for item in listing.items}


def test_log_repair():
    start, guess, lowered, appended, refused, skipped, replaced, end = moments("log-repair")
    shared = [*FIRST_ENTRIES, (2, "a=1")]
    right = [*shared, (3, "no-op"), (3, "b=1"), (4, "no-op")]
    wrong = [*shared, (2, "x=1"), (2, "x=2"), (2, "x=3")]
    from_4_to_6 = "entry 4 of term 3 (no-op), entry 5 of term 3 (b=1), entry 6 of term 4 (no-op)"

    assert start.says(
        "pi3 is the leader of term 4", "pi5 lacks the entries 3 to 6", "other entries"
    )
    assert (start.leaders(), list(start.each("role"))) == ({3: 4}, [2, 3, 4])
    assert [start.log(node) for node in ALL] == [wrong, right, right, right, FIRST_ENTRIES]
    assert max(checked(one)[0] for one in start.received("AppendEntries") if one["from"] == 1) == 2

    assert guess.says(
        "pi5 runs again", "the next index, the first entry to send, is 6", "index 5, term 3"
    )
    assert guess.says("the index after its own log when it was elected")
    assert start.log(3).index((4, "no-op")) + 1 == 6  # the first entry that it appended as leader
    assert 5 in guess.each("role")
    assert progress(guess, 3)[5] == (6, 0)
    assert [checked(one) for one in between(guess.sent("AppendEntries"), 3, 5)] == [(5, 3)]

    assert lowered.says("its log ends at index 2", "from 6 to 3", "sends the entries 3 to 6")
    (refusal,) = lowered.received("AppendEntriesResponse")
    assert (refusal["from"], *fields(refusal, "success", "conflict_index")) == (5, "false", 3)
    assert (lowered.log(5), progress(lowered, 3)[5]) == (FIRST_ENTRIES, (3, 0))
    append = between(lowered.sent("AppendEntries"), 3, 5)[-1]
    assert checked(append) == (2, 2)
    assert append["fields"]["entries"] == f"entry 3 of term 2 (a=1), {from_4_to_6}"

    assert appended.says("pi5 has appended", "match index is 6", "pi1 starts", "not the same")
    assert (appended.log(5), progress(appended, 3)[5]) == (right, (7, 6))
    assert (appended.each("last_index")[1], appended.log(1)) == (6, wrong)

    assert refused.says("the same check", "entry 5 is from term 2, not from term 3", "names term 2")
    assert [checked(one) for one in between(refused.received("AppendEntries"), 3, 1)] == [(5, 3)]
    (refusal,) = between(refused.sent("AppendEntriesResponse"), 1, 3)
    assert fields(refusal, "success", "conflict_term") == ("false", 2)
    assert (refused.log(1), progress(refused, 3)[1]) == (wrong, (6, 0))

    assert skipped.says("term 2 ends at index 3", "from 6 to 4", "sends the entries 4 to 6")
    assert (skipped.log(1), progress(skipped, 3)[1]) == (wrong, (4, 0))
    append = between(skipped.sent("AppendEntries"), 3, 1)[-1]
    assert (checked(append), append["fields"]["entries"]) == ((3, 2), from_4_to_6)

    assert replaced.says("deletes its entries 4 to 6", "were never committed")
    assert replaced.log(1) == right
    answers = [text for text in start.answers() if " x=" in text]
    assert [text.endswith("may be committed or not") for text in answers] == [True] * 3

    assert end.says("All logs are equal", "never deletes its own")
    assert all(end.log(node) == right for node in ALL)
    assert end.each("durable_index") == dict.fromkeys(ALL, 6)


def test_a_power_cut_before_the_repair_is_synced_keeps_the_old_entries():
    start, *_, replaced, _ = moments("log-repair")
    wrong = start.log(1)
    off = replaced.after("power 1", span_us=0)
    assert (off.log(1), off.nodes[1]["durable_index"]) == (wrong, 6)
    started = replaced.after("power 1", "start 1", span_us=0)
    assert started.log(1) == wrong
    assert started.steps[-1]["why"].endswith("entry 6: it still has its old entries 4 to 6")


def test_figure_8():
    a, pi1_off, b, pi5_off, pi1_leads, c, pi5_back, pi5_leads, d, end = moments("figure-8")
    other = (3, "no-op")

    assert a.says("(a) pi1 is the leader of term 2", "x=1 as entry 3", "Only pi2", "not committed")
    assert (a.leaders(), on_disk(a, 3, X)) == ({1: 2}, [1, 2])
    assert a.each("commit_index") == dict.fromkeys(ALL, 2)

    assert pi1_off.says("pi1 loses its power", "pi3, pi4 and pi5 do not have x=1")
    assert pi1_off.each("last_index") == {2: 3, 3: 2, 4: 2, 5: 2}

    assert b.says("(b) pi5 is the leader of term 3", "votes of pi3 and pi4", "pi2 has refused")
    assert b.leaders() == {5: 3}
    assert granted(b.sent("RequestVoteResponse")) == [(3, 5), (4, 5)]
    assert links(b.sent("RequestVoteResponse")) == [(2, 5), (3, 5), (4, 5)]
    assert (b.log(2), b.log(5)) == ([*FIRST_ENTRIES, X], [*FIRST_ENTRIES, other])

    assert pi5_off.says("messages of pi5 are lost", "only on its own disk", "pi1 starts again")
    assert lost(pi5_off, "AppendEntries") == [(5, 1), (5, 2), (5, 3), (5, 4)]
    assert pi5_off.says("without its commit index")
    assert pi5_off.nodes[1]["commit_index"] == 0
    assert pi5_off.each("role") == dict.fromkeys((1, 2, 3, 4), "follower")
    assert (on_disk(pi5_off, 3, other), on_disk(pi5_off, 3, X)) == ([5], [1, 2])

    assert pi1_leads.says("leader of term 4", "no-op as entry 4", "to pi4 is lost", "pi3 lacks x=1")
    assert pi1_leads.leaders() == {1: 4}
    assert (pi1_leads.log(1), pi1_leads.log(3)) == ([*a.log(1), (4, "no-op")], FIRST_ENTRIES)
    assert lost(pi1_leads, "AppendEntries") == [(1, 4)]

    assert c.says(
        "(c) x=1 is on the disks of pi1, pi2 and pi3", "does not commit", "only two disks"
    )
    assert c.leaders() == {1: 4}
    assert (on_disk(c, 3, X), on_disk(c, 4, (4, "no-op"))) == ([1, 2, 3], [1, 2])
    assert {node: match for node, (_, match) in progress(c, 1).items()} == {2: 4, 3: 3, 4: 0, 5: 0}
    assert max(c.each("commit_index").values()) == 2

    assert pi5_back.says("no-op for pi3 is lost", "pi5 starts again", "ends with term 3")
    assert (1, 3) in lost(pi5_back, "AppendEntries")
    last_terms = {node: terms[-1][1] for node, terms in pi5_back.each("terms").items()}
    assert last_terms == {2: 4, 3: 2, 4: 2, 5: 3}

    assert pi5_leads.says("pi5 is the leader of term 5", "three disks have x=1", "pi1 starts again")
    assert (pi5_leads.leaders(), on_disk(pi5_leads, 3, X)) == ({5: 5}, [1, 2, 3])
    assert granted(pi5_leads.sent("RequestVoteResponse")) == [(3, 5), (4, 5)]
    assert list(pi5_leads.each("role")) == list(ALL)

    assert d.says("(d) Entry 3 of pi5 has replaced x=1 in all logs")
    assert all(d.log(node)[:3] == [*FIRST_ENTRIES, other] for node in ALL)
    answers = [text for moment in moments("figure-8") for text in moment.answers()]
    assert answers == ["gets no answer from pi1: the write of x=1 may be committed or not"]

    assert end.says("only with one from the leader's own term")
    assert max(d.each("commit_index").values()) == 2
    assert end.each("commit_index") == dict.fromkeys(ALL, 4)
    assert all(end.log(node) == [*FIRST_ENTRIES, other, (5, "no-op")] for node in ALL)
    changes = [one for step in end.steps for one in step.get("nodes", ()) if one["id"] == 5]
    assert [one["commit_index"] for one in changes if "commit_index" in one] == [4]


def test_figure_8_names_the_index_of_the_paper_and_the_whole_reason_of_a_refusal():
    a, _, b, *_ = moments("figure-8")
    assert a.says("index 2 in the figure")
    assert b.says("longer and ends with the same term")
    (request,) = between(b.received("RequestVote"), 5, 2)
    assert fields(request, "last_log_index", "last_log_term") == (2, b.log(2)[-1][0])


def test_figure_8_e():
    """pi5 is the first to ask, and again after it has learned the term. It is refused each time."""
    c = moments("figure-8")[5]
    e = c.after("power 1", "start 5", "timeout 5", "timeout 5", span_us=80_000)
    assert on_disk(e, 4, (4, "no-op"))[:3] == [1, 2, 3]
    assert {(2, 5), (3, 5)} <= set(links(e.sent("RequestPreVoteResponse")))
    assert not {(2, 5), (3, 5)} & set(granted(e.sent("RequestPreVoteResponse")))

    end = c.after("power 1", "start 5", span_us=500_000)
    assert list(end.leaders()) in ([2], [3])
    assert on_disk(end, 3, X) == list(ALL)
    assert min(end.each("commit_index").values()) > 3


def test_snapshot():
    start, due, compacted, started, sent, installed, end = moments("snapshot")
    writes = [(2, "x=1"), (2, "x=2"), (2, "x=3")]

    assert start.says("pi3 is off", "three writes of x", "after every 6 committed entries")
    assert start.each("commit_index") == {1: 5, 2: 5}
    assert (start.log(1), start.log(3)) == ([*FIRST_ENTRIES, *writes], FIRST_ENTRIES)
    assert start.run.setup.snapshot_entry_count == 6

    assert due.says("The leader pi1 has committed entry 6", "x=3 and y=1, and the list of members")
    assert due.says("index and term of its last entry")
    assert (due.leaders(), due.nodes[1]["commit_index"]) == ({1: 2}, 6)
    assert due.log(1) == [*start.log(1), (2, "y=1")]

    assert compacted.says("each made their own snapshot", "removed the entries 1 to 6")
    assert compacted.each("snapshot_index") == {1: 6, 2: 6}
    assert compacted.log(1) == compacted.log(2) == []
    assert not compacted.sent("InstallSnapshot")
    restarted = compacted.after("power 1", "power 2", "start 1", "start 2", span_us=0)
    assert restarted.each("snapshot_index") == {1: 6, 2: 6}
    assert restarted.each("voters") == {1: [1, 2, 3], 2: [1, 2, 3]}
    assert data(restarted, 1) == data(restarted, 2) == {"x": "3", "y": "1"}

    assert started.says("z=1 as entry 7", "pi3 starts again", "needs entry 3 next")
    assert started.log(1) == started.log(2) == [(2, "z=1")]
    assert started.each("last_index") == {1: 7, 2: 7, 3: 2}

    assert sent.says("the log of pi3 ends at index 2", "in an InstallSnapshot message")
    assert progress(sent, 1)[3] == (3, 2)
    (message,) = between(sent.sent("InstallSnapshot"), 1, 3)
    assert message["fields"]["snapshot"] == "up to entry 6 of term 2"
    assert data(sent, 3) == {}

    assert installed.says("to its disk", "discarded its old log", "now has x=3 and y=1")
    assert installed.received("InstallSnapshot") == [message]
    assert installed.log(3) == []
    assert data(installed, 3) == {"x": "3", "y": "1"}
    assert installed.after("power 3", "start 3", span_us=0).nodes[3]["snapshot_index"] == 6

    assert end.says("entry 7 with a normal AppendEntries")
    (append,) = end.received("AppendEntries")
    assert append["fields"]["entries"] == "entry 7 of term 2 (z=1)"
    assert (end.log(3), progress(end, 1)[3]) == ([(2, "z=1")], (8, 7))
