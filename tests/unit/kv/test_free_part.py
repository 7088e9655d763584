"""A state that is no longer used is freed in small parts."""

import time

import pytest

from raftpi.command import Put, Stamp, pack_command
from raftpi.kv.state_machine import KeyValueMachine

KEYS = 40_000
SESSIONS = 200


def filled(key_count: int = KEYS) -> KeyValueMachine:
    machine = KeyValueMachine()
    for index in range(1, key_count + 1):
        stamp = Stamp(
            session_id=index % SESSIONS + 1, sequence=index, first_pending=index, began_index=0
        )
        machine.apply(index, pack_command(stamp, Put(key=b"%08d" % index, value=b"value")))
    return machine


@pytest.mark.slow
def test_in_the_end_everything_is_freed() -> None:
    machine = filled()
    turn_count = 1
    while machine.free_part():
        turn_count += 1
    assert len(machine._store) == len(machine._sessions) == 0
    assert 100 < turn_count < 1_000


def test_a_state_with_an_open_view_can_be_freed() -> None:
    machine = filled(4_000)
    view = machine.view()
    assert view.next_block(1_000)
    while machine.free_part():
        pass
    view.close()


@pytest.mark.slow
def test_each_call_frees_only_a_part() -> None:
    whole, parts = filled(), filled()
    before_s = time.thread_time()
    del whole
    whole_s = time.thread_time() - before_s
    spans_s = []
    going_on = True
    while going_on:
        before_s = time.thread_time()
        going_on = parts.free_part()
        spans_s.append(time.thread_time() - before_s)
    assert sorted(spans_s)[-3] < whole_s / 4
