"""examples/sensor on MicroPython, against a real cluster."""

import re
import signal
from pathlib import Path

import pytest

from raftpi.client import Client
from tests.cluster.waiting import wait_until
from tests.firmware.http_rig import ROOT, cluster_with_gateways, running

BOARD = Path(__file__).with_name("sensor_board.py")


def with_settings(**settings):
    text = (ROOT / "examples/sensor/main.py").read_text()
    for name, value in settings.items():
        text, count = re.subn(f"(?m)^{name} = .*", f"{name} = {value!r}", text)
        assert count == 1
    return text


@pytest.mark.slow
def test_the_heater_follows_the_set_point_and_is_off_after_any_fault(micropython, tmp_path):
    heater, temperature, wifi = (tmp_path / name for name in ("heater", "temperature", "wifi"))

    def expect(level, why):
        wait_until(lambda: heater.exists() and heater.read_text() == level, why, timeout_s=60)

    with (
        cluster_with_gateways(tmp_path / "c", 1) as gateways,
        Client(gateways.cluster.endpoints(), timeout_s=20) as store,
    ):
        settings = {"GATEWAYS": gateways.urls[0], "TOKEN": gateways.sensor_token}
        program = with_settings(**settings, PERIOD_S=1, CONVERSION_MS=0, TIMEOUT_S=1, RETRY_S=0.05)
        (tmp_path / "main.py").write_text(program)
        temperature.write_text("19.0625")
        wifi.touch()
        published = store.watch("sensors/attic/temperature")
        with running(micropython, BOARD, tmp_path) as board:
            assert published.wait(20).changes[0].value == b"19.1"
            assert store.ttl("sensors/attic/temperature").ttl_s == 3
            expect("0", "there is no set-point")
            for fault in ("18", "warm", "inf", b"\xff", None):
                store.put("set-points/attic", "21.5\n")
                expect("1", "it is too cold")
                if fault is None:
                    store.delete("set-points/attic")
                else:
                    store.put("set-points/attic", fault)
                expect("0", f"the set-point is {fault!r}")
            store.put("set-points/attic", "21.5")
            for file in (temperature, wifi):
                expect("1", "all works")
                file.rename(tmp_path / "away")
                expect("0", f"there is no {file.name}")
                (tmp_path / "away").rename(file)
            expect("1", "all works")
            gateways.kill(1)
            expect("0", "no gateway answers")
            gateways.start()
            expect("1", "the gateway is back")
            board.send_signal(signal.SIGINT)
            board.wait(20)
            assert heater.read_text() == "0"
