"""A release and today's code take turns in following one directory."""

import subprocess
from contextlib import closing

import pytest

from tests.integration.compatibility.versions import LIMIT_S, TODAY
from tests.support.waiting import wait_until
from tests.unit.cli.follow.following import Site, files_in

pytestmark = pytest.mark.slow


def test_each_goes_on_with_the_record_of_the_other(release, tmp_path):
    def follow(version, values, files):
        site.write(values)
        record = site.path / ".raftpi-follow/record.json"
        before = record.exists() and record.read_bytes()
        where = ["--endpoints", site.cluster.endpoints[0], "--timeout", str(LIMIT_S)]
        words = ["-m", "raftpi", "watch", "site/", "--file", f"{site.path}/", *where]
        with version.start(*words, stdout=subprocess.DEVNULL) as command:
            try:
                wait_until(lambda: record.exists() and record.read_bytes() != before, "it", LIMIT_S)
            finally:
                command.kill()
        assert sorted(site.files()) == files

    with closing(Site(tmp_path / "site")) as site:
        site.path.mkdir()
        for name in ("found-1", "found-2"):
            (site.path / name).write_bytes(b"1")
        names = ["d/new", "found-1", "found-2"]
        follow(TODAY, dict.fromkeys(names, b"1"), names)
        # The release would keep no copy, so it must not remove a file that was found.
        changes = {"d/new": None, "found-1": None, "old": b"1"}
        follow(release, changes, ["found-1", "found-2", "old"])
        follow(TODAY, {"new": b"1"}, ["found-1", "found-2", "new", "old"])
        follow(TODAY, {"found-2": None, "old": None}, ["found-1", "new"])
        assert files_in(site.path / ".raftpi-follow/original") == {"1/found-2": b"1"}
