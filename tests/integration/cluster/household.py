"""An owner's clusters and running programs, and the checks of where those programs are."""

import json
import os
import signal
import subprocess
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

from raftpi.transport.keys import write_key
from tests.integration.cluster import heating_program
from tests.integration.cluster.heating_program import HOLDER, LOCK, PREFIX, READING, TTL_S
from tests.integration.cluster.sites import LIMIT_S, Site, give_trust, keys_of
from tests.integration.compatibility.versions import TODAY, Version
from tests.support.waiting import wait_until

REPLACED, FOUND = "the cluster was replaced", "only the node at"


class Running:
    """A process with its output in files, so that nothing has to read it meanwhile."""

    def __init__(self, version: Version, words, path: Path) -> None:
        self._output, self._errors = path.with_suffix(".out"), path.with_suffix(".err")
        with self._output.open("wb") as output, self._errors.open("wb") as errors:
            self.process = version.start(
                *map(str, words),
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=errors,
                start_new_session=True,
            )

    def lines(self):
        return self._output.read_text().split("\n")[:-1]

    def errors(self):
        return self._errors.read_text()

    def wait_for(self, text, count=1):
        def has_it():
            return sum(text in line for line in self.lines()) >= count

        wait_until(has_it, f"{self._output} has {text!r}", LIMIT_S)

    def kill(self):
        with self.process, suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        print(self._output, *self.lines()[-30:], self.errors(), sep="\n")


class Program(Running):
    """heating_program.py."""

    def said(self, kind):
        return [value for one, value in map(json.loads, self.lines()) if one == kind]

    def wait_for_more(self, kind, count=1):
        """Wait for more lines of this kind, and return those."""
        before = len(self.said(kind))
        wait_until(lambda: len(self.said(kind)) >= before + count, f"more of {kind}", LIMIT_S)
        return self.said(kind)[before:]

    def sites(self):
        """Return the names of the clusters that it has read from, by calls or by its watch."""
        called = {one.get("site") for one in self.said("call")}
        watched = {one["keys"].get(heating_program.SITE) for one in self.said("keys")}
        return (called | watched) - {None}

    def held_until_s(self, number):
        return max(one["at_s"] for one in self.said("held") if one["number"] == number)

    def uses(self, site: Site, *node_ids):
        """Wait until its writes, its reads, its watch and its lock are all in this cluster."""
        with site.client(*node_ids) as owner:
            owner.put(f"{PREFIX}mark", str(len(self.lines())))
            keys = keys_of(owner)

            def has_written_and_read():
                call = self.wait_for_more("call")[-1]
                written = owner.get(READING)
                is_read = call.get("site") == keys[heating_program.SITE]
                return is_read and written is not None and int(written.text) >= call["number"]

            def holds_the_lock():
                token = self.wait_for_more("held")[-1]["token"]
                found = [(one.value, one.token) for one in owner.locks(LOCK)]
                return found == [(HOLDER.encode(), token)]

            current = [{"keys": keys, "is_stale": False}]
            wait_until(holds_the_lock, "it holds the lock there", LIMIT_S)
            wait_until(has_written_and_read, "its calls go there", LIMIT_S)
            wait_until(lambda: self.said("keys")[-1:] == current, f"it has {keys}", LIMIT_S)
        assert "Traceback" not in self.errors()

    def follows(self, site: Site, *node_ids, warning_count=1):
        """Check that it goes on in the cluster that has replaced the last one of this site."""
        self.uses(site, *node_ids)
        held = self.said("held")
        before = [one["number"] for one in held if one["at_s"] < site.ended_s]
        if before:
            assert held[-1]["number"] > before[-1], "it has kept the lock of the other cluster"
            assert self.held_until_s(before[-1]) < site.ended_s + TTL_S
        warnings = self.said("warning")
        assert [REPLACED in text for text in warnings] == [True] * warning_count, warnings

    def stays(self, site: Site, *node_ids, may_warn=False):
        """Check that it has never used another cluster than this one.

        `may_warn`: for a while only another cluster has answered, which the watch says.
        """
        self.uses(site, *node_ids)
        warnings = self.said("warning")
        assert all(may_warn and FOUND in text for text in warnings), warnings
        # Another cluster would answer a renewal by saying that the lease has ended.
        losses = [one["text"] for one in self.said("lock") if one["kind"] == "LockLost"]
        assert all("in time" in text for text in losses), losses

    def stays_out_of(self, site: Site, name):
        assert name not in self.sites()
        with site.client() as owner:
            assert owner.get(READING) is None
            assert owner.locks() == []
            assert {one.watch_count for one in owner.status()} == {0}

    def is_refused_by(self, site: Site, name):
        """Check that its calls say to restart it, and that it leaves this cluster alone."""

        def is_told():
            return "restart this program" in self.wait_for_more("call")[-1].get("error", "")

        wait_until(is_told, "a call says to restart it", LIMIT_S)
        self.stays_out_of(site, name)
        assert not any(REPLACED in text for text in self.said("warning"))


class Household:
    """Makes sites and programs, and ends them. All programs have one key and one trusted.toml."""

    def __init__(self, directory: Path, stack: ExitStack) -> None:
        self.directory = directory
        self.key = directory / "laptop" / "client.key"
        self.kind = "threads"
        self.nodes = TODAY
        self.library = TODAY
        self._stack = stack
        self._first: Site | None = None
        self._started_count = 0

    def site(self, name, node_ids=(1, 2, 3)) -> Site:
        site = Site(self.directory / name, node_ids, self._first, self.nodes)
        self._stack.callback(site.stop)
        if self._first is None:
            self._first = site
            self.key.parent.mkdir()
            write_key(self.key, site.clients["bob"])
            self.give_file(site)
        return site

    def give_file(self, site: Site):
        """Do what `make boards` does at its end."""
        give_trust(site.trust(), self.key)

    def start(self, *words, kind=Running):
        """Start `python WORDS`."""
        self._started_count += 1
        running = kind(self.library, words, self.directory / f"program{self._started_count}")
        self._stack.callback(running.kill)
        return running

    def program(self, *endpoints) -> Program:
        return self.start(heating_program.__file__, self.kind, self.key, *endpoints, kind=Program)

    def begin(self, node_ids=(1, 2, 3)) -> tuple[Site, Program]:
        """Return the cluster "home", and a program that works there."""
        home = self.site("home", node_ids).found("home")
        program = self.program()
        program.wait_for('["held"')
        program.uses(home)
        return home, program


@pytest.fixture
def household(tmp_path):
    with ExitStack() as stack:
        yield Household(tmp_path, stack)
