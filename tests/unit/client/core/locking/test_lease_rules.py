"""How long a client trusts a lease, and which grant of a lock it accepts."""

import pytest

from raftpi.client.core.locking.lease_rules import LeaseTrust, LockClaim
from raftpi.coordination import Lock, LockRequested, LockState, Unlock

TTL_US = 10_000_000
SENT_US = 5_000_000


def lease() -> LeaseTrust:
    return LeaseTrust(7, TTL_US, SENT_US)


# --- leases ----------------------------------------------------------------------------------


def test_a_lease_is_trusted_for_nine_tenths_of_its_time_from_the_first_sending() -> None:
    trust = lease()
    assert trust.is_trusted(SENT_US + 8_999_999)
    assert not trust.is_trusted(SENT_US + 9_000_000)
    assert trust.loss


def test_the_trusted_time_is_below_the_limit_for_clocks_with_five_percent_of_drift() -> None:
    trust = lease()
    # The client's clock runs slow and that of the leader fast.
    true_us = (trust.trusted_until_us - SENT_US) / 0.95
    assert true_us < TTL_US / 1.05


def test_a_renewal_counts_from_its_own_sending() -> None:
    trust = lease()
    trust.renewal_sent(1, SENT_US + 3_000_000)
    trust.renewal_sent(2, SENT_US + 4_000_000)
    trust.renewal_confirmed(1, SENT_US + 8_000_000)
    assert trust.trusted_until_us == SENT_US + 12_000_000
    trust.renewal_confirmed(2, SENT_US + 8_000_000)
    assert trust.trusted_until_us == SENT_US + 13_000_000


def test_answers_to_earlier_or_unknown_renewals_change_nothing() -> None:
    trust = lease()
    trust.renewal_sent(1, SENT_US + 3_000_000)
    trust.renewal_sent(2, SENT_US + 4_000_000)
    trust.renewal_confirmed(2, SENT_US + 5_000_000)
    for number in (1, 2, 3):
        trust.renewal_confirmed(number, SENT_US + 6_000_000)
    assert trust.trusted_until_us == SENT_US + 13_000_000


def test_a_lost_lease_stays_lost() -> None:
    trust = lease()
    trust.renewal_sent(1, SENT_US + 8_000_000)
    trust.renewal_confirmed(1, SENT_US + 9_000_000)
    assert not trust.is_trusted(SENT_US + 9_000_000)
    # Even if another thread looks at a clock that it has read before.
    assert not trust.is_trusted(SENT_US + 1)


def test_a_lease_that_is_given_up_is_not_trusted_and_says_why() -> None:
    trust = lease()
    trust.give_up("lease 7 has ended")
    trust.give_up("later")
    assert not trust.is_trusted(SENT_US)
    assert trust.left_us(SENT_US) == 0
    assert trust.loss == "lease 7 has ended"


def test_a_renewal_is_due_after_a_third_of_the_time_and_again_soon_without_an_answer() -> None:
    trust = lease()
    assert trust.next_renewal_us == SENT_US + TTL_US // 3
    trust.renewal_sent(1, SENT_US + 4_000_000)
    assert trust.next_renewal_us == SENT_US + 4_000_000 + TTL_US // 12
    trust.renewal_confirmed(1, SENT_US + 4_100_000)
    assert trust.next_renewal_us == SENT_US + 4_000_000 + TTL_US // 3


# --- locks -----------------------------------------------------------------------------------


def waiting() -> LockClaim:
    claim = LockClaim(b"heater", lease(), b"pi1")
    claim.requested(LockRequested(revision=20, token=0))
    return claim


def state(**other: int) -> LockState:
    token = other.get("token", 30)
    return LockState(name=b"heater", revision=token, token=token, lease=other.get("lease", 7))


def test_a_free_lock_is_held_at_once() -> None:
    claim = LockClaim(b"heater", lease(), b"pi1")
    assert claim.command().command == Lock(name=b"heater", lease=7, value=b"pi1")
    claim.requested(LockRequested(revision=20, token=20))
    assert claim.is_held(SENT_US)
    assert claim.token == 20


def test_a_waiting_claim_accepts_its_grant() -> None:
    claim = waiting()
    assert claim.is_waiting
    assert not claim.is_held(SENT_US)
    claim.observed(state())
    assert not claim.is_waiting
    assert claim.is_held(SENT_US)


@pytest.mark.parametrize(
    "other",
    [
        pytest.param({"lease": 8}, id="another holder"),
        pytest.param({"token": 19}, id="granted before the request"),
        pytest.param({"token": 0}, id="nobody holds it"),
    ],
)
def test_other_grants_are_not_accepted(other: dict[str, int]) -> None:
    claim = waiting()
    claim.observed(state(**other))
    assert not claim.is_held(SENT_US)


def test_a_grant_does_not_count_before_the_request_is_answered_or_after_the_release() -> None:
    early = LockClaim(b"heater", lease())
    early.observed(state())
    assert not early.is_held(SENT_US)
    assert early.release() is None
    late = waiting()
    assert late.release().command == Unlock(name=b"heater", lease=7, request=20)
    late.observed(state())
    assert not late.is_held(SENT_US)


def test_a_grant_does_not_renew_the_lease() -> None:
    claim = waiting()
    claim.observed(state())
    assert not claim.is_held(SENT_US + 9_000_000)


def test_a_released_lock_is_not_held_any_more_when_the_command_is_sent() -> None:
    claim = waiting()
    claim.observed(state())
    unlock = claim.release()
    assert unlock.command == Unlock(name=b"heater", lease=7, request=20)
    assert not claim.is_held(SENT_US)
