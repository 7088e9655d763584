"""A followed directory with a real client and state machine, run one turn at a time."""

import os
from pathlib import Path

from raftpi.cli.follow.directory import FollowedDirectory
from raftpi.cli.follow.loop import Options
from raftpi.cli.follow.store import HIDDEN
from raftpi.client import Client, Delete, Put
from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.coordination import Transaction
from raftpi.errors import Unavailable
from tests.support.fake_node import FakeCluster

TIMEOUT_S = 60


def files_in(directory):
    """Return the content of each regular file by its name, without those of the command."""
    return {
        str(path.relative_to(directory)): path.read_bytes()
        for path in Path(directory).rglob("*")
        if path.is_file()
        and not path.is_symlink()
        and not any(part.startswith(HIDDEN) for part in path.relative_to(directory).parts)
    }


class NoQuorum:
    """A client whose calls fail."""

    @property
    def _pool(self):
        raise Unavailable("no quorum")


class Site:
    def __init__(self, path):
        self.path = path
        self.cluster = FakeCluster(1)
        self.client = Client(self.cluster.endpoints, timeout_s=TIMEOUT_S)
        self.follower = None

    def close(self):
        self.stop()
        self.client.close()
        self.cluster.close()

    def replace_cluster(self, step=0):
        """A step above 0 is that of a restore."""
        cluster_id = self.cluster.cluster_id
        self.client.close()
        self.cluster.close()
        self.cluster = FakeCluster(1)
        self.cluster.cluster_id = cluster_id + 1
        self.cluster.index += step * RECOVERED_INDEX_STEP
        self.client = Client(self.cluster.endpoints, timeout_s=TIMEOUT_S)

    def start(self, prefix=b"site/", **options):
        self.stop()
        options = Options(timeout_us=TIMEOUT_S * 10**6, **options)
        self.follower = FollowedDirectory(str(self.path), prefix, options)

    def stop(self):
        if self.follower is not None:
            self.follower.close()
            self.follower = None

    def write(self, values):
        """Write keys in one revision. None deletes."""
        keys = {b"site/" + os.fsencode(name): value for name, value in values.items()}
        operations = [Delete(key) if new is None else Put(key, new) for key, new in keys.items()]
        self.cluster.run(Transaction(operations=tuple(operations)))

    def turn(self, client=None):
        """Update and reload, and return the failures."""
        return self.follower._update(client or self.client) + self.follower._run_reload()

    def follow(self, values):
        self.write(values)
        assert self.turn() == ""

    def files(self):
        return files_in(self.path)
