"""The rows of the dashboard's table of locks."""

from raftpi.coordination import LockState
from raftpi.kv.leases import UNKNOWN_HOLDER
from raftpi.web.live_data import _lock_cells


def test_a_lock_has_no_holder_in_the_pause_after_a_restore() -> None:
    lock = LockState(name=b"heater", revision=9, token=9, value=UNKNOWN_HOLDER, waiting_count=2)
    assert _lock_cells(lock) == {
        "name": "heater",
        "holder": "nobody, until the pause of locks ends",
        "token": None,
        "waiting": 2,
    }
