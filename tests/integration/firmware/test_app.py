"""app.py in the built firmware on MicroPython, and examples/switch."""

import signal
import subprocess
import sys
from contextlib import suppress

import pytest

from tests import ROOT
from tests.integration.firmware.pico import start  # noqa: F401
from tests.integration.firmware.test_main import cluster, is_reachable  # noqa: F401
from tests.support.waiting import wait_until

# ruff: noqa: F811

EXAMPLE = ROOT / "examples/switch"
ON, OFF = [18, 1], [18, 0]
SWITCHES_ON = """
from machine import Pin
relay = Pin(18, Pin.OUT)
def stop():
    relay.value(0)
def step(cluster):
    relay.value(1)
"""


@pytest.fixture
def run_app(start, cluster, tmp_path):
    path = cluster()[0]

    def run(source, *options, encoding="utf-8"):
        (tmp_path / "app.py").write_bytes(source.encode(encoding))
        return start(f"settings={path}", f"app={tmp_path / 'app.py'}", *options), path

    return run


def until_pin(pico, level):
    pico.until(lambda: pico.events("pin")[-1:] == [level], f"the pin is {level}")


@pytest.mark.slow
def test_the_button_switches_the_relay_which_is_off_without_a_majority(start, cluster):
    paths = cluster()
    relay = start(f"settings={paths[0]}", f"app={EXAMPLE / 'relay.py'}", image="1")
    button = start(f"settings={paths[1]}", f"app={EXAMPLE / 'button.py'}", image="2")
    third = start(f"settings={paths[2]}", image="3")

    def put(value):
        words = ["-m", "firmware", "put", "light", value, "--config", paths[0].parents[1]]
        subprocess.run([sys.executable, *words], cwd=ROOT, check=True)

    def press():
        """Press until it counts: the button does nothing while its member is not current."""
        count = button.count("light: done")

        def is_done():
            return button.count("light: done") > count

        def has_counted():
            for level in (1, 0):
                button.tell(f"pin 16 {level}")
                button.tell("skip 20")
            with suppress(AssertionError):
                wait_until(is_done, "the write is done", timeout_s=3)
            return is_done()

        button.until(has_counted, "the press is stored")

    put("on")
    until_pin(relay, ON)
    for level in (OFF, ON):
        press()
        until_pin(relay, level)
    button.close()
    third.close()
    until_pin(relay, OFF)
    start(image="3")
    until_pin(relay, ON)
    assert relay.count("Traceback") == button.count("Traceback") == 0


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("def step(:", "SyntaxError"),
        ("", "needs a function step"),
        ("raise SystemExit", "SystemExit"),
        ("async def step(cluster): pass", "plain function"),
        ("def step(cluster): step(cluster)", "recursion"),
        ("def step(cluster): cluster.put('key', 1)", "must be str or bytes"),
        ("def step(cluster): cluster.cas('key', None, '') and 1", "neither true nor false"),
        ("def step(cluster): 1 / 0\ndef stop(): [][0]", "IndexError"),
        ("a = 0\ndef step(cluster):\n global a\n while True: a = (a,)", "MemoryError"),
    ],
)
@pytest.mark.slow
def test_an_error_is_printed_and_the_member_goes_on(run_app, source, message):
    pico, path = run_app(source)
    pico.until_printed("app.py has failed")
    pico.tell("skip 10000")
    pico.until_printed("app.py has failed", 2)
    assert pico.count(message) == 2
    pico.until(lambda: is_reachable(path), "the member answers")


@pytest.mark.parametrize("end", ["error", "mpremote", "member"])
def test_the_app_can_switch_off_at_every_end(run_app, end):
    pico, _ = run_app(SWITCHES_ON + "    assert not Pin(2).value()")
    until_pin(pico, ON)
    if end == "mpremote":
        pico.process.send_signal(signal.SIGINT)
    else:
        pico.write("pin 2 1" if end == "error" else "fail")
    until_pin(pico, OFF)


def test_ctrl_c_during_a_garbage_collection_stops_the_member(run_app):
    busy = "    print('collects')\n    for _ in range(500): __import__('gc').collect()"
    pico, _ = run_app(SWITCHES_ON + busy)
    pico.until_printed("collects")
    pico.process.send_signal(signal.SIGINT)
    pico.until_printed("mpremote reset")


def test_a_file_from_windows_runs_or_is_named(run_app):
    pico, _ = run_app(SWITCHES_ON.replace("\n", "\r\n"), encoding="utf-8-sig")
    until_pin(pico, ON)
    pico.close()
    run_app(SWITCHES_ON, encoding="utf-16")[0].until_printed("save it as UTF-8")


def test_after_a_hang_the_member_runs_without_the_app(run_app):
    source = "import machine\nmachine.WDT(timeout=50)\nwhile True: pass"
    hung, _ = run_app(source)
    assert hung.end() == ["watchdog"]
    pico, path = run_app(source, f"scratch={hung.events('scratch')[0]}")
    pico.until_printed("app.py did not return")
    pico.until(lambda: is_reachable(path), "the member answers")
