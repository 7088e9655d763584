"""The task of each lesson has the result that it promises, if it is done word for word."""

import json
import re
from itertools import permutations

import pytest

from playground.python.simulation.lessons import LESSONS
from playground.python.simulation.session import Session
from tests.integration.playground.simulation.captions import Moment, moments

ALL = (1, 2, 3, 4, 5)
WATCHED_US = 1_000_000
# While the run plays at 1/20, a click takes this long for a very quick and a very slow pupil.
CLICKS_US = (0, 1_000_000)


class Pupil:
    """Does the task of a lesson, with the requests of the page.

    Each step names its words, and no word of the task or its result may be left out. As on the
    page, no time passes until the text says "press Play".
    """

    def __init__(self, name):
        self._session = Session()
        task = self._ask(open=f"lesson={name}")["task"]
        opened = self._ask(open=task["link"])
        assert opened["notice"] is None
        assert opened["at_us"] == opened["end_us"] == task["at_us"]
        self.steps, self._now_us = opened["recording"]["steps"], opened["at_us"]
        self._rest = f"{task['actions']} {task['result']}"
        self._is_playing = False
        self.start = Moment(self, self._now_us, self._now_us)

    def _ask(self, **request):
        answer = json.loads(self._session.handle(json.dumps(request)))
        assert "error" not in answer
        return answer

    def _wait(self, span_us):
        self._now_us += span_us
        self.steps += self._ask(run=self._now_us)["steps"]

    def _sees(self):
        return Moment(self, self._now_us, self.start.time_us - 1)

    def reads(self, words):
        rest = re.sub(r"^[ ,.]*(and )?", "", self._rest)
        assert rest.lower().startswith(words.lower())
        self._rest = rest[len(words) :]

    def acts(self, words, *actions, click_us=0):
        self.reads(words)
        for action in actions:
            if self._is_playing:
                self._wait(click_us)
            answer = self._ask(act=action, at_us=self._now_us)
            self.steps[answer["keep"] :] = answer["steps"]

    def plays(self):
        self.reads("press Play")
        self._is_playing = True

    def pauses(self, click_us):
        self.reads("press Pause")
        self._wait(click_us)
        self._is_playing = False

    def waits(self, words, condition):
        self.reads(words)
        assert self._is_playing
        end_us = self._now_us + WATCHED_US
        while not condition(self._sees()):
            assert self._now_us < end_us
            self._wait(2000)
        return self._sees()

    def watches(self, words):
        """Read the last words, and return what happens then."""
        self.reads(words)
        assert self._rest == "."
        assert self._is_playing
        self._wait(WATCHED_US)
        return self._sees()


def test_every_lesson_has_a_test_of_its_task():
    assert all(f"test_{name.replace('-', '_')}" in globals() for name in LESSONS)


@pytest.mark.parametrize("follower", [1, 2, 4, 5])
def test_figure_2(follower):
    pupil = Pupil("figure-2")
    pupil.reads("Choose the next leader:")
    pupil.acts("click a follower, let its timer expire", f"timeout {follower}")
    pupil.plays()
    seen = pupil.watches(
        "The node that you chose becomes the leader of term 4, and all others follow it"
    )
    assert seen.leaders() == {follower: 4}
    assert seen.each("leader") == dict.fromkeys(ALL, follower)


def test_election():
    pupil = Pupil("election")
    pupil.acts("Click pi1, and start it", "start 1")
    pupil.plays()
    pupil.reads("watch its term")
    started = pupil.waits("pi1 starts as a follower in term 2", lambda seen: 1 in seen.each("term"))
    assert (started.nodes[1]["role"], started.nodes[1]["term"]) == ("follower", 2)
    assert len(started.log(1)) == 2
    seen = pupil.watches("It hears pi2, moves to term 3, and gets entry 3. pi2 stays the leader")
    assert (seen.nodes[1]["leader"], seen.nodes[1]["term"], seen.leaders()) == (2, 3, {2: 3})
    assert seen.log(1)[2:] == [(3, "no-op")]


@pytest.mark.parametrize("click_us", CLICKS_US)
@pytest.mark.parametrize("killed", list(permutations(ALL[1:], 3))[::5])
def test_write(killed, click_us):
    pupil = Pupil("write")
    pupil.acts("Kill two followers", f"kill {killed[0]}", f"kill {killed[1]}")
    pupil.acts("write to pi1", "write 1 x 2")
    pupil.plays()
    pupil.waits("When that write is committed", Moment.answers)
    pupil.pauses(click_us)
    pupil.acts("kill a third follower", f"kill {killed[2]}")
    pupil.acts("write to pi1 again", "write 1 x 3")
    pupil.plays()
    pupil.reads("The first write is committed as entry 4, because 3 of 5 nodes are a majority")
    seen = pupil.watches(
        "The second write becomes entry 5, but is not committed, and pi1 stops leading"
    )
    assert seen.log(1)[4:] == [(2, "x=3")]
    with_three, with_two = seen.answers()
    assert with_three.endswith("x=2 is committed at index 4")
    assert "x=3 may be committed or not" in with_two
    assert max(seen.each("commit_index").values()) == 4
    assert seen.leaders() == {}


@pytest.mark.parametrize("other", [1, 2, 4])
def test_split_vote(other):
    pupil = Pupil("split-vote")
    pupil.reads("Each candidate has 2 votes")
    assert pupil.start.each("voted_for") == {1: 1, 2: 2, 3: 1, 4: 2}
    pupil.reads("In the lesson, the timer of pi3 expired next")
    assert moments("split-vote")[4].says("pi3 becomes a candidate")
    pupil.acts("Let the timer of another running node expire", f"timeout {other}")
    pupil.plays()
    seen = pupil.watches("The node that you chose becomes the leader of term 3")
    assert seen.leaders() == {other: 3}


def test_minority():
    pupil = Pupil("minority")
    pupil.reads("x=1 is on only two disks")
    assert pupil.start.each("durable_index") == {1: 3, 2: 3, 3: 2, 4: 2, 5: 2}
    pupil.acts("Click the link between pi1 and pi4, repair it", "join 1 4")
    pupil.plays()
    pupil.reads("pi4 gets x=1, so 3 of 5 nodes have it, and pi1 commits it as entry 3")
    seen = pupil.watches("pi1 stays the leader of term 2")
    assert [node for node in ALL if (2, "x=1") in seen.log(node)] == [1, 2, 4]
    assert seen.answers() == ["hears from pi1: the write of x=1 is committed at index 3"]
    assert seen.leaders() == {1: 2}


@pytest.mark.parametrize("click_us", CLICKS_US)
def test_log_repair(click_us):
    pupil = Pupil("log-repair")
    before = pupil.start.log(3)
    pupil.acts("Pull the cable of pi3", "unplug 3")
    pupil.acts("write to it", "write 3 x 4")
    pupil.plays()
    split = pupil.waits("When another node leads", lambda seen: set(seen.leaders()) - {3})
    pupil.acts("plug the cable in", "plug 3", click_us=click_us)
    pupil.reads("Only pi3 has your write, as entry 7")
    assert [node for node in ALL if split.log(node)[6:] == [(4, "x=4")]] == [3]
    seen = pupil.watches("The no-op of the new leader replaces it, and all logs are equal again")
    (term,) = seen.leaders().values()
    assert all(seen.log(node) == [*before, (term, "no-op")] for node in ALL)


def test_figure_8():
    pupil = Pupil("figure-8")
    pupil.reads("This is (c) again, and you make (e) of the figure")
    (c,) = [moment for moment in moments("figure-8") if moment.text.startswith("(c)")]
    assert pupil.start.time_us == c.time_us
    pupil.acts("Cut the power of pi1", "power 1")
    pupil.acts("start pi5", "start 5")
    pupil.plays()
    pupil.reads("The no-op of term 4 reaches pi3, so pi5 cannot win")
    seen = pupil.watches("pi2 or pi3 becomes the leader, and x=1 is committed on all running nodes")
    assert list(seen.leaders()) in ([2], [3])
    assert all(seen.log(node)[2:4] == [(2, "x=1"), (4, "no-op")] for node in ALL)
    assert min(seen.each("commit_index").values()) > 3


@pytest.mark.parametrize("choice", range(2))
def test_pre_vote(choice):
    pupil = Pupil("pre-vote")
    leaders = pupil.start.leaders()
    follower = [node for node in ALL[:3] if node not in leaders][choice]
    pupil.acts("Switch “Pre-vote” on, below the logs", "pre-vote on")
    pupil.acts("Let the timer of a follower expire", f"timeout {follower}")
    pupil.plays()
    pupil.reads("Both other nodes refuse the pre-vote")
    seen = pupil.watches("The leader and the term stay the same")
    answers = seen.received("RequestPreVoteResponse")
    assert [answer["fields"]["granted"] for answer in answers] == ["false", "false"]
    assert (seen.leaders(), seen.each("term")) == (leaders, pupil.start.each("term"))


def test_snapshot():
    pupil = Pupil("snapshot")
    pupil.reads("No node has a snapshot yet")
    assert [pupil.start.nodes[node]["snapshot_index"] for node in ALL[:3]] == [0, 0, 0]
    pupil.acts("Start pi3", "start 3")
    pupil.plays()
    seen = pupil.watches("pi3 gets the entries 3 to 5 from the log of pi1. No snapshot is sent")
    assert (len(pupil.start.log(3)), len(seen.log(3))) == (2, 5)
    assert seen.log(3) == pupil.start.log(1)
    assert not seen.sent("InstallSnapshot")
