"""What ends the restart of an edited unit, and the wait for a holder's result."""

from unittest.mock import Mock

import pytest

from raftpi.one_board.entries import Entry
from raftpi.one_board.install import edits, verify
from raftpi.one_board.record_file import record_path, write_record
from raftpi.one_board.rules.record import Record
from raftpi.system import waiting


@pytest.mark.parametrize(("failure", "is_restarted"), [("", True), ("bad-setting", False)])
def test_an_edit_that_breaks_the_unit_leaves_it_running(monkeypatch, failure, is_restarted):
    monkeypatch.setattr(edits, "Units", Mock())
    monkeypatch.setattr(edits, "is_stopped", lambda _: False)
    monkeypatch.setattr(edits, "_checksum", lambda _: b"edited")
    monkeypatch.setattr(edits, "load_failure", lambda _: failure)
    assert edits.runs_old_unit(Entry("heater", "heater.service")) is is_restarted


@pytest.mark.parametrize("case", ["the holder ends", "an hour passes"])
def test_the_wait_for_a_holder_that_never_answers_ends(monkeypatch, tmp_path, case):
    config = Mock(node=Mock(runtime=tmp_path / "run"))
    path = record_path(config, "heater")
    write_record(path, Record(0, 0, ()))

    def sleep(_):
        assert clock.sleep.call_count == 1
        if case == "the holder ends":
            path.unlink()
        else:
            clock.now_us.return_value += 3_600_000_000

    clock = Mock(now_us=Mock(return_value=1), sleep=Mock(side_effect=sleep))
    monkeypatch.setattr(verify, "clock", clock)
    monkeypatch.setattr(waiting, "clock", clock)
    monkeypatch.setattr(waiting, "time", clock)
    monkeypatch.setattr(verify, "systemctl", Mock())
    verify.retry_and_wait([Entry("heater")], config)
    clock.sleep.assert_called_once()
