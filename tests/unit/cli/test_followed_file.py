"""`raftpi watch --file`."""

from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from raftpi.cli.followed_file import FollowedFile
from raftpi.errors import Unavailable


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "file").write_text("old")
    (tmp_path / "file").chmod(0o640)
    (tmp_path / "link").symlink_to("file")
    return tmp_path / "file"


def follow(*answers, check=None, reload='cat "$1" >> loaded'):
    """Answer each read of the key in turn. Return the limits of the waits after them."""
    client = MagicMock()
    client.get.side_effect = [
        SimpleNamespace(value=one, revision=1) if isinstance(one, bytes) else one for one in answers
    ]
    with pytest.raises(StopIteration):
        FollowedFile("link", check, reload).follow(client, b"key")
    return [call.args[0] for call in client.watch().__enter__().wait.call_args_list[1:]]


def test_a_new_value_replaces_the_file_and_is_loaded_once(file):
    value = bytes(range(256)) * 4096
    follow(value, value)
    assert file.read_bytes() == file.with_name("loaded").read_bytes() == value
    assert file.stat().st_mode & 0o777 == 0o640


@pytest.mark.parametrize("answer", [None, Unavailable("no leader"), b"old", b"bad"])
def test_the_file_is_left_alone(file, answer):
    inode = file.stat().st_ino
    follow(answer, check='! grep -q bad "$1"')
    assert (file.stat().st_ino, file.read_text()) == (inode, "old")
    assert sorted(one.name for one in file.parent.iterdir()) == ["file", "link"]


def test_a_failed_reload_is_repeated_ever_later_and_after_a_restart(file):
    assert follow(b"new", b"new", b"new", reload="false") == [1, 2, 4]
    assert follow(b"new", b"new") == [None, None]
    assert file.with_name("loaded").read_text() == "new"


def test_a_refused_value_is_not_written_for_ever(file):
    assert follow(*[b"bad"] * 12, check="echo >> checked; false")[-3:] == [300, None, None]
    assert file.with_name("checked").stat().st_size == 10
