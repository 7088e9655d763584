"""The task at the end of each lesson shows what it should, if it is done word for word."""

import re
from itertools import permutations

import pytest

from playground.python.simulation.lessons import LESSONS
from tests.integration.playground.simulation.captions import Moment, moments, repeat

ALL = (1, 2, 3, 4, 5)
WATCHED_US = 1_000_000
# While the run plays at 1/50, a click takes this long for a very quick and a very slow pupil.
CLICKS_US = (0, 400_000)


class Pupil:
    """Does the task of a lesson. Each step names its words, and no word may be left out.

    As on the page, no time passes until the text says "press Play".
    """

    def __init__(self, name):
        self.moments = moments(name)
        self._rest = re.split(r"\bTry[^:]*:", self.moments[-1].text)[1]
        self._is_playing = False
        self._begin_at(self.moments[-1])

    def _begin_at(self, moment):
        self._run = repeat(moment.run, moment.time_us)
        self._start_us = moment.time_us

    def _sees(self):
        return Moment(self._run, self._run.now_us, self._start_us - 1)

    def reads(self, words):
        rest = re.sub(r"^[ ,.]*(and )?", "", self._rest)
        assert rest.startswith(words)
        self._rest = rest.removeprefix(words)

    def goes_back(self, words, step):
        self.reads(words)
        self._begin_at(self.moments[step - 1])

    def acts(self, words, *actions, click_us=0):
        self.reads(words)
        for action in actions:
            if self._is_playing:
                self._run.run_to(self._run.now_us + click_us)
            self._run.act(action)

    def plays(self):
        self.reads("press Play")
        self._is_playing = True

    def waits(self, words, condition):
        self.reads(words)
        assert self._is_playing
        end_us = self._run.now_us + WATCHED_US
        while not condition(self._sees()):
            assert self._run.now_us < end_us
            self._run.run_to(self._run.now_us + 2000)

    def watches(self, words=""):
        """Read the last words, and return what happens then."""
        self.reads(words)
        assert self._rest in ("", ".")
        assert self._is_playing
        self._run.run_to(self._run.now_us + WATCHED_US)
        return self._sees()


def test_every_lesson_has_a_test_of_its_task():
    assert all(f"test_{name.replace('-', '_')}" in globals() for name in LESSONS)


@pytest.mark.parametrize("follower", [1, 2, 4, 5])
def test_figure_2(follower):
    pupil = Pupil("figure-2")
    pupil.reads("choose the next leader")
    pupil.acts("Click a follower, let its timer expire", f"timeout {follower}")
    pupil.plays()
    assert pupil.watches().leaders() == {follower: 4}


def test_election():
    pupil = Pupil("election")
    pupil.acts("start pi1", "start 1")
    pupil.plays()
    seen = pupil.watches("watch its term")
    assert (seen.nodes[1]["term"], seen.leaders()) == (3, {2: 3})


@pytest.mark.parametrize("click_us", CLICKS_US)
@pytest.mark.parametrize("killed", list(permutations(ALL[1:], 3))[::5])
def test_write(killed, click_us):
    pupil = Pupil("write")
    pupil.acts("kill two followers", f"kill {killed[0]}", f"kill {killed[1]}")
    pupil.acts("write", "write 1 x 2")
    pupil.plays()
    pupil.waits("When that write is committed", Moment.answers)
    pupil.acts("kill a third follower", f"kill {killed[2]}", click_us=click_us)
    pupil.acts("write again", "write 1 x 3", click_us=click_us)
    seen = pupil.watches()
    with_three, with_two = seen.answers()
    assert with_three.endswith("x=2 is committed at index 4")
    assert re.search("x=3 (is refused|may be committed or not)", with_two)
    assert max(seen.each("commit_index").values()) == 4


@pytest.mark.parametrize("choice", range(3))
def test_split_vote(choice):
    pupil = Pupil("split-vote")
    other = [node for node in ALL[:4] if node not in pupil.moments[-1].leaders()][choice]
    assert pupil.moments[3].says("Each candidate has 2 votes")
    pupil.goes_back("press ◀ above until step 4", 4)
    pupil.acts("let the timer of another node expire", f"timeout {other}")
    pupil.plays()
    assert pupil.watches().leaders() == {other: 3}


def test_minority():
    pupil = Pupil("minority")
    assert pupil.moments[1].says("asked pi1 to write x=1")
    pupil.goes_back("press ◀ above until step 2", 2)
    pupil.acts("repair the link between pi1 and pi4", "join 1 4")
    pupil.plays()
    seen = pupil.watches()
    assert seen.leaders() == {1: 2}
    assert seen.answers() == ["hears from pi1: the write of x=1 is committed at index 3"]


@pytest.mark.parametrize("click_us", CLICKS_US)
def test_log_repair(click_us):
    pupil = Pupil("log-repair")
    before = pupil.moments[-1].log(3)
    pupil.acts("pull the cable of pi3", "unplug 3")
    pupil.acts("write to it", "write 3 x 4")
    pupil.plays()
    pupil.waits(
        "When another node leads",
        lambda seen: set(seen.leaders()) - {3} and seen.log(3) == [*before, (4, "x=4")],
    )
    pupil.acts("plug it in", "plug 3", click_us=click_us)
    seen = pupil.watches()
    (term,) = seen.leaders().values()
    assert all(seen.log(node) == [*before, (term, "no-op")] for node in ALL)


def test_figure_8():
    pupil = Pupil("figure-8")
    assert pupil.moments[5].text.startswith("(c)")
    pupil.goes_back("press ◀ above until (c)", 6)
    pupil.acts("cut the power of pi1", "power 1")
    pupil.acts("start pi5", "start 5")
    pupil.plays()
    seen = pupil.watches("The no-op reaches pi3, so pi5 cannot win, and x=1 stays")
    assert list(seen.leaders()) in ([2], [3])
    assert all(seen.log(node)[2:4] == [(2, "x=1"), (4, "no-op")] for node in ALL)
    assert min(seen.each("commit_index").values()) > 3


@pytest.mark.parametrize("choice", range(2))
def test_pre_vote(choice):
    pupil = Pupil("pre-vote")
    leaders = pupil.moments[-1].leaders()
    follower = [node for node in ALL[:3] if node not in leaders][choice]
    pupil.acts("switch pre-vote on", "pre-vote on")
    pupil.acts("let the timer of a follower expire", f"timeout {follower}")
    pupil.plays()
    seen = pupil.watches()
    answers = seen.received("RequestPreVoteResponse")
    assert [answer["fields"]["granted"] for answer in answers] == ["false", "false"]
    assert seen.leaders() == leaders


def test_snapshot():
    pupil = Pupil("snapshot")
    pupil.goes_back("press ◀ above until step 1", 1)
    pupil.acts("start pi3", "start 3")
    pupil.plays()
    seen = pupil.watches("It now needs no snapshot")
    assert seen.log(3) == pupil.moments[0].log(1)
    assert not seen.sent("InstallSnapshot")
