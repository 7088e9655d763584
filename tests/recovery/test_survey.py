"""What `raftpi recover` learns from directories that it cannot read."""

import errno
import os

import pytest

from raftpi.cli.recover import read_directory
from raftpi.recovery.recover import survey_directories


@pytest.mark.parametrize(("number", "is_denied"), [(errno.EACCES, True), (errno.EIO, False)])
def test_a_missing_permission_is_known_by_its_errno(tmp_path, monkeypatch, number, is_denied):
    directory = tmp_path / "Permission denied"
    directory.mkdir()
    (directory / "identity").touch()

    def fail(*_arguments):
        raise OSError(number, "in another language")

    with monkeypatch.context() as patch:
        patch.setattr(os, "open", fail)
        survey = survey_directories([str(directory)], read_directory)
    assert "in another language" in survey.problems[str(directory)]
    assert survey.is_denied is is_denied
