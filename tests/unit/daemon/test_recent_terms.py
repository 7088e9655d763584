"""The status tells how often a leader was elected recently."""

from raftpi.daemon.measurements import RecentTerms


def test_each_successful_election_counts_for_a_while() -> None:
    terms = RecentTerms()
    for now_us, (term, has_leader) in enumerate([(7, True), (8, False), (9, True), (10, True)]):
        terms.note(term, has_leader, now_us)
    assert terms.count == 2
    terms.note(10, True, RecentTerms.SPAN_US + 3)
    assert terms.count == 1
