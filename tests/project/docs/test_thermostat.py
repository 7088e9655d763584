"""examples/thermostat/thermostat.py with values as people type them, and when it must not heat."""

import subprocess
import sys
from types import SimpleNamespace

import pytest

from examples.thermostat import thermostat
from tests import ROOT

# The program with a relay that prints. The cluster answers only in the first step.
PROGRAM = """
import signal, sys
from contextlib import nullcontext
from types import SimpleNamespace
from examples.thermostat import thermostat
from raftpi.errors import Unavailable

def get(key):
    if pauses:
        raise Unavailable("no majority")

def sleep(time_s):
    pauses.append(time_s)
    print("pause", flush=True)
    if len(pauses) == {last_pause}:
        signal.raise_signal(signal.SIGTERM)

pauses = []
client = SimpleNamespace(get=get, update=lambda *_: SimpleNamespace(text="5"))
thermostat.Client = lambda: nullcontext(client)
thermostat.time = SimpleNamespace(sleep=sleep)
thermostat.read_temperature = lambda: 5.0
thermostat.switch = lambda is_on: print("on" if is_on else "off", flush=True)
thermostat.main()
"""


def entry(key, text):
    return SimpleNamespace(key=key, text=text, value=text.encode())


def test_a_count_may_have_a_decimal_point():
    assert thermostat.add_step(entry("count", "10.0\n")) == "15"


@pytest.mark.parametrize("key", [thermostat.SET_POINT, thermostat.HEATED_SECONDS])
@pytest.mark.parametrize("text", ["", "21,5", "inf"])
def test_a_wrong_value_is_named_before_the_heater_is_switched(monkeypatch, key, text):
    monkeypatch.setattr(thermostat, "switch", lambda _: pytest.fail("it was switched"))
    with pytest.raises(ValueError, match=key):
        thermostat.step({key: entry(key, text)})


def events_until_sigterm(last_pause):
    words = [sys.executable, "-c", PROGRAM.format(last_pause=last_pause)]
    done = subprocess.run(words, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    return [line for line in done.stdout.splitlines() if line in ("on", "off", "pause")]


def test_sigterm_switches_the_heater_off():
    assert events_until_sigterm(1) == ["on", "pause", "off"]


def test_the_heater_is_off_while_the_cluster_does_not_answer():
    assert events_until_sigterm(2) == ["on", "pause", "off", "pause", "off"]
