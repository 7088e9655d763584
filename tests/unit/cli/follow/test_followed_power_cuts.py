"""A followed directory after a power cut, SIGKILL or full disk at each step of a revision."""

import errno
import os
from contextlib import ExitStack, closing
from itertools import combinations, count
from pathlib import Path

import pytest

from raftpi.cli.follow import directory as followed_directory
from raftpi.cli.follow import loop as followed_loop
from raftpi.cli.follow import store as followed_store
from raftpi.cli.follow import tree as followed_tree
from raftpi.cli.follow.directory import FollowedDirectory
from raftpi.cli.follow.store import HIDDEN
from tests.unit.cli.follow.following import NoQuorum, Site

OLD = {"same": b"0", "changed": b"1", "d/removed": b"1", "to-directory": b"1", "to-file/a": b"1"}
NEW = {"same": b"0", "changed": b"2", "e/f/added": b"2", "to-directory/a": b"2", "to-file": b"2"}
STEPS = ("mkdir", "rmdir", "unlink", "replace", "fchown")
KINDS = (HIDDEN, "new", "reload", "records", "files")


class Disk:
    """Knows what was synced: the content of each file, and the names in each directory."""

    def __init__(self, root, pins):
        self.root, self._pins = root, pins
        self._synced = {}
        for path in [root, *root.rglob("*")]:
            self.sync_path(path)

    def sync(self, descriptor):
        inode = os.fstat(descriptor).st_ino
        self.sync_path(
            next(one for one in [self.root, *self.root.rglob("*")] if one.stat().st_ino == inode)
        )

    def sync_path(self, path):
        self._synced[self._inode(path)] = self._names(path) if path.is_dir() else path.read_bytes()

    def _inode(self, path):
        self._pins.callback(os.close, os.open(path, os.O_RDONLY))  # so no other file gets it
        return path.stat().st_ino

    def _names(self, path):
        return {one.name: (self._inode(one), one.is_dir()) for one in path.iterdir()}

    def after_power_cut(self, survivors=()):
        """Return the tree as nested tuples. Of what was not synced, only these names survive."""
        paths = {one.stat().st_ino: one for one in [self.root, *self.root.rglob("*")]}

        def tree(inode, is_directory):
            if not is_directory:
                return self._synced.get(inode, b"")
            synced = self._synced.get(inode, {})
            present = synced
            if inode in paths:
                present = {
                    one.name: (one.stat().st_ino, one.is_dir()) for one in paths[inode].iterdir()
                }
            names = {name: one for name, one in synced.items() if kind(name) not in survivors}
            names |= {name: one for name, one in present.items() if kind(name) in survivors}
            return tuple((name, tree(*names[name])) for name in sorted(names))

        return tree(self.root.stat().st_ino, True)

    def after_each_power_cut(self):
        """Return the trees in which none, one, all but one, or all kinds of names survive."""
        counts = (0, 1, len(KINDS) - 1, len(KINDS))
        return [self.after_power_cut(some) for n in counts for some in combinations(KINDS, n)]


def kind(name):
    """Names of one kind reach the disk together, as both names of a renamed record do."""
    if name.startswith(("next.", "record.")):
        return "records"
    return name if name in KINDS else "files"


def as_it_is(path):
    """Return the tree that SIGKILL leaves."""
    if not path.is_dir():
        return path.read_bytes()
    return tuple((one.name, as_it_is(one)) for one in sorted(path.iterdir()))


def build(path, tree):
    if isinstance(tree, bytes):
        path.write_bytes(tree)
        return
    path.mkdir()
    for name, below in tree:
        build(path / name, below)


def before_each_step(patch, action, sync):
    def preceded(function):
        def step(*arguments, **options):
            action()
            return function(*arguments, **options)

        return step

    for name in STEPS:
        patch.setattr(os, name, preceded(getattr(os, name)))
    patch.setattr(followed_store.Tree, "create", preceded(followed_store.Tree.create))
    patch.setattr(followed_tree, "sync_file", preceded(sync))


@pytest.fixture
def site(tmp_path, monkeypatch):
    """The files are OLD, and the keys NEW. `reloads` has the files that each reload saw."""
    monkeypatch.setattr(followed_tree, "sync_file", lambda _descriptor: None)
    monkeypatch.setattr(
        FollowedDirectory, "_reload_failure", lambda *_: site.reloads.append(site.files())
    )
    monkeypatch.setattr(followed_loop, "failure_of", lambda *_, **__: "")
    with closing(Site(tmp_path / "site")) as site:
        site.reloads = []
        site.start()
        site.follow(OLD)
        site.write(dict.fromkeys(OLD) | NEW)
        yield site


def test_the_revision_is_finished_or_not_begun_after_a_crash_at_any_step(
    site, tmp_path, monkeypatch
):
    site.start(reload="reload", check="check")
    trees = {}

    def crash():
        was_reloaded = bool(site.reloads)
        trees.setdefault(as_it_is(site.path), was_reloaded)
        for tree in disk.after_each_power_cut():
            trees.setdefault(tree, was_reloaded)

    with ExitStack() as pins, monkeypatch.context() as patch:
        disk = Disk(site.path, pins)
        before_each_step(patch, crash, disk.sync)
        assert site.turn() == ""
        last = disk.after_power_cut()
    trees.setdefault(last, True)
    mixed_count = 0
    for number, (tree, was_reloaded) in enumerate(trees.items()):
        site.path, site.reloads = tmp_path / str(number), []
        build(site.path, tree)
        mixed_count += site.files() not in (OLD, NEW)
        site.start(reload="reload")
        assert site.files() in ([NEW] if tree == last else [OLD, NEW]), tree
        site.turn(NoQuorum())
        assert site.turn() == ""
        assert site.files() == NEW
        # The note for the reload may have reached the disk before the record of its revision.
        assert site.reloads in ([NEW], [OLD, NEW]) or (was_reloaded and not site.reloads), tree
        assert not (site.path / "d").exists()
        assert not [*site.path.rglob(f"{HIDDEN}.*")]
    assert mixed_count >= 5


def files_after_restart(site, path, tree):
    """Return the files that a start without a quorum leaves, which must not stop later updates."""
    site.path = path
    build(path, tree)
    site.start()
    files = site.files()
    assert site.turn() == "", tree
    return files


def test_the_first_revision_in_a_new_directory_is_whole_and_lasts(site, tmp_path, monkeypatch):
    (root := tmp_path / "root").mkdir()
    site.path, trees = root / "site", set()
    with ExitStack() as pins, monkeypatch.context() as patch:
        disk = Disk(root, pins)
        before_each_step(patch, lambda: trees.update(disk.after_each_power_cut()), disk.sync)
        patch.setattr(followed_directory, "sync_directory", disk.sync_path)
        site.start()
        assert site.turn() == ""
        last = disk.after_power_cut()
    for number, tree in enumerate({*trees, last}):
        files = files_after_restart(site, tmp_path / str(number), dict(tree).get("site", ()))
        assert files in ([NEW] if tree == last else [{}, NEW]), tree


def test_a_power_cut_after_a_kill_mixes_no_revisions(site, tmp_path, monkeypatch):
    """The command is killed before it has synced the record, and the next revision begins."""
    third, trees = NEW | {"changed": b"3"}, set()
    rename = followed_store.DirectoryStore._rename

    def rename_and_end(store, name, to):
        rename(store, name, to)
        if to == followed_store.RECORD:
            raise SystemExit

    with ExitStack() as pins, monkeypatch.context() as patch:
        disk = Disk(site.path, pins)
        patch.setattr(followed_tree, "sync_file", disk.sync)
        with monkeypatch.context() as kill:
            kill.setattr(followed_store.DirectoryStore, "_rename", rename_and_end)
            with pytest.raises(SystemExit):
                site.turn()
        before_each_step(patch, lambda: trees.update(disk.after_each_power_cut()), disk.sync)
        site.start()
        site.follow(third)
    for number, tree in enumerate(trees):
        assert files_after_restart(site, tmp_path / str(number), tree) in (NEW, third), tree


def test_a_full_disk_at_any_step_causes_no_reload_of_two_revisions(site, tmp_path, monkeypatch):
    tree = as_it_is(site.path)
    for good_count in count():
        site.path, site.reloads = tmp_path / str(good_count), []
        build(site.path, tree)
        site.start(reload="reload", check="check")
        steps = count()

        def fill(steps=steps, good_count=good_count):
            if next(steps) >= good_count:
                raise OSError(errno.ENOSPC, "No space left on device")

        with monkeypatch.context() as patch:
            before_each_step(patch, fill, lambda _descriptor: None)
            patch.setattr(Path, "unlink", lambda path, **_: os.remove(path))  # noqa: PTH107
            failure = site.turn()
        if not failure:
            break
        assert "No space left" in failure
        assert "not have all new files" in failure or site.files() in (OLD, NEW)
        assert (site.turn(), site.files(), site.reloads) == ("", NEW, [NEW])
    assert good_count > 30
