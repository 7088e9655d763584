"""Orders of events that only a signal handler can cause."""

import pytest

from raftpi.client.core.locking.lock_states import Candidacy, LockEvent


@pytest.mark.parametrize("state", [Candidacy.PLAIN, Candidacy.STANDING, Candidacy.ELECTED])
def test_resigning_while_a_grant_is_accepted_does_not_hide_the_grant(state):
    interrupted = state.after(LockEvent.WITHDRAW).after(LockEvent.GRANT)
    assert interrupted is state.after(LockEvent.GRANT).after(LockEvent.WITHDRAW)
