"""The process around a holder or a job, both of which are stand-ins here."""

import os
import queue
import signal
import threading
from unittest.mock import Mock

import pytest

from raftpi.errors import RaftpiError
from raftpi.one_board import process
from raftpi.one_board.entries import Entry
from raftpi.one_board.record_file import record_path
from raftpi.one_board.rules.activation import Cause, Phase
from raftpi.one_board.rules.holder import State
from raftpi.one_board.rules.record import Record
from raftpi.one_board.wishes import StoppedByOwner


class Exited(BaseException):
    """Stands for `os._exit`, after which nothing could close the client and release the lock."""


@pytest.fixture
def parts(monkeypatch, tmp_path):
    parts = Mock(handlers={})
    parts.config.node.runtime = tmp_path / "run"
    parts.follower.calls.return_value = []
    parts.holder.status = "waits"
    parts.holder.record.return_value = Record(0, 0, ())
    parts.start = lambda: process.Process(Entry("heater"), parts.config, parts.log)
    monkeypatch.delenv("NOTIFY_SOCKET", raising=False)
    monkeypatch.setattr(os, "_exit", Mock(side_effect=Exited))
    signals = Mock(wraps=signal, signal=parts.handlers.__setitem__, **signal.Signals.__members__)
    monkeypatch.setattr(process, "signal", signals)
    monkeypatch.setattr(process, "KillTimer", Mock())
    monkeypatch.setattr(process, "Holder", Mock(return_value=parts.holder))
    monkeypatch.setattr(process, "Activation", Mock(return_value=parts.activation))
    monkeypatch.setattr(process, "WishFollower", Mock(return_value=parts.follower))
    return parts


@pytest.mark.parametrize("log_error", [None, BrokenPipeError])
def test_an_error_of_a_holder_ends_the_process_at_once(parts, log_error):
    started = parts.start()
    parts.log.side_effect = log_error
    parts.holder.step.side_effect = MemoryError
    with pytest.raises(Exited):
        started.serve(parts.client)
    parts.log.assert_called_with("heater has to end: MemoryError")
    os._exit.assert_called_once_with(1)


def test_an_error_of_a_job_ends_the_process_at_once(parts):
    parts.activation.step.side_effect = OSError
    with pytest.raises(Exited):
        parts.start().run_job(parts.client, parts.lock)


def test_an_error_in_a_thread_ends_the_whole_process(parts, monkeypatch):
    errors = queue.SimpleQueue()
    monkeypatch.setattr(threading, "excepthook", errors.put)
    monkeypatch.setattr(process, "make_shared_call", Mock(side_effect=OSError))
    parts.holder.state = State.ENDED
    parts.start().serve(parts.client)
    assert errors.get().exc_type is Exited


@pytest.mark.parametrize(("number", "counts"), [(signal.SIGHUP, (1, 0)), (signal.SIGTERM, (0, 1))])
def test_a_signal_ends_the_pause_or_the_holder(parts, number, counts):
    def step():
        if parts.holder.step.call_count == 2:
            parts.holder.state = State.ENDED
        return 0

    parts.holder.step.side_effect = step
    started = parts.start()
    parts.handlers[number](number, None)
    started.serve(parts.client)
    assert (parts.holder.retry.call_count, parts.holder.stop.call_count) == counts


def test_all_users_can_read_the_record_until_the_holder_ends(parts):
    started = parts.start()
    path = record_path(parts.config, "heater")
    assert path.stat().st_mode & 0o777 == 0o644
    parts.holder.state = State.ENDED
    started.serve(parts.client)
    assert not path.exists()


def test_a_record_that_cannot_be_written_stops_nothing(parts):
    record_path(parts.config, "heater").mkdir(parents=True)
    parts.start()
    assert "cannot write its record" in parts.log.call_args.args[0]


@pytest.mark.parametrize("cause", [cause for cause in Cause if cause is not Cause.UNIT_SUCCEEDED])
def test_a_job_succeeds_only_with_its_unit(parts, cause):
    parts.activation.phase = Phase.ENDED
    parts.activation.outcome = (cause, "why")
    with pytest.raises(StoppedByOwner if cause is Cause.STOPPED_BY_OWNER else RaftpiError):
        parts.start().run_job(parts.client, parts.lock)


@pytest.mark.parametrize(("phase", "stop_count"), [(Phase.RUNNING, 1), (Phase.UNIT_ENDED, 0)])
def test_the_owners_stop_ends_a_job_unless_its_unit_has_ended(parts, phase, stop_count):
    phases = [phase, Phase.ENDED]

    def step():
        parts.activation.phase = phases.pop(0)
        parts.follower.wishes.is_stopped = bool(phases)
        return 0

    parts.activation.step.side_effect = step
    parts.activation.outcome = (Cause.UNIT_SUCCEEDED, "")
    parts.start().run_job(parts.client, parts.lock)
    assert parts.activation.stop.call_count == stop_count
