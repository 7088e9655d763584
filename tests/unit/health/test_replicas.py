"""Which replicas are said to differ, and what the owner is told."""

import pytest

from raftpi.health.replicas import Replica, difference_reason, difference_remedy, find_differing


@pytest.mark.parametrize(
    ("copies", "voter_count", "ids", "has_majority"),
    [
        ("", 3, [], True),
        ("aaa", 3, [], True),
        ("baa", 3, [1], True),
        ("abaca", 5, [2, 4], True),
        ("aaab", 3, [4], True),
        ("abc", 3, [1, 2, 3], False),
        ("ab", 3, [1, 2], False),
        ("aab", 5, [1, 2, 3], False),
        ("aabb", 3, [1, 2, 3, 4], False),
        ("abb", 1, [1, 2, 3], False),
    ],
)
def test_only_a_majority_of_copies_and_of_voters_decides(
    copies: str, voter_count: int, ids: list[int], has_majority: bool
) -> None:
    digests = {Replica(i, f"pi{i}", 100 + i): one.encode() for i, one in enumerate(copies, 1)}
    differing, found = find_differing(digests, range(1, voter_count + 1))
    assert ([one.id for one in differing], found) == (ids, has_majority)


def test_nobody_is_told_to_rejoin_without_a_majority() -> None:
    assert "no majority" in difference_reason(["pi1", "pi2"], False)
    assert "rejoin" not in difference_remedy(["pi1", "pi2"], False)


@pytest.mark.parametrize("directory", ["", "c"])
def test_all_that_differ_stop_before_the_first_rejoins(directory: str) -> None:
    stops = difference_remedy(["pi1", "pi2"], True, directory).partition("rejoin")[0]
    assert all(word in stops for word in ("stop", "pi1", "pi2"))
