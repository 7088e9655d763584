"""A thermostat for a Pico W or an ESP32: it publishes a temperature and follows a set-point.

The heater is off whenever the cluster, the sensor or the set-point is missing. If the program
hangs, the watchdog resets the chip after about two minutes. A relay can stick, so the heater still
needs a temperature limiter of its own.

Every board must know the token. So make it in the clone that has installed the boards, in the file
that `raftpi_web_tokens` names in the inventory, and let the playbook copy it:

    . .venv-boards/bin/activate
    raftpi web-token attic --write sensors/attic/ --read set-points/ --file ansible/web-tokens.toml
    (cd ansible && ansible-playbook site.yml)
    raftpi put set-points/attic 21.5

Instead of all gateways, `GATEWAYS` may name one address that moves between them: see
docs/SERVICES.md#give-the-gateways-one-address.

Fill in the settings in a copy of this file outside the clone, so that Git never sees them. Then
copy both files to the device. `make firmware` installs mpremote.

    .venv/bin/mpremote cp firmware/http_client/raftpi_http.py ~/sensor/main.py : + reset
"""

import sys
import time

import ds18x20
import machine
import network
import onewire
from raftpi_http import Client

SSID = "my network"
PASSWORD = "my password"
GATEWAYS = "192.168.1.11:8000,192.168.1.12:8000,192.168.1.13:8000"
TOKEN = "the-printed-token"
SENSOR_PIN = 4  # a DS18B20, with 4.7 kOhm to 3.3 V
HEATER_PIN = 18  # high switches the heater on; 4.7 kOhm to GND keeps it off during a reset
PERIOD_S = 20
TIMEOUT_S = 10

IS_PICO = sys.platform == "rp2"
LOWEST_C, HIGHEST_C = 5, 30
HYSTERESIS_C = 0.5
JOIN_S = 20
RETRY_S = 1
STALLED_S = 60  # without an answer for this long, the radio is restarted
HUNG_S = PERIOD_S + 100  # more than a wait takes while three gateways are silent
CONVERSION_MS = 750
POWER_ON_C = 85  # what a DS18B20 reports if it has lost power since the conversion began


class Watchdog:
    """Resets the chip if `feed` is not called for HUNG_S."""

    def __init__(self) -> None:
        self._left_s = HUNG_S
        if IS_PICO:
            # This watchdog allows only 8.3 s, which is less than one request may take. Timers
            # also run while a socket waits.
            self._hardware = machine.WDT(timeout=8000)
            self._timer = machine.Timer(-1)
            self._timer.init(mode=machine.Timer.PERIODIC, period=1000, callback=self._count_down)
        else:
            self._hardware = machine.WDT(timeout=int(1000 * HUNG_S))

    def feed(self) -> None:
        """Say that the program still works."""
        self._left_s = HUNG_S
        self._hardware.feed()

    def release(self) -> None:
        """Leave mpremote time to copy files: without a limit on a Pico W, HUNG_S on an ESP32."""
        self.feed()
        if IS_PICO:
            # MicroPython cannot stop a watchdog. This is the bit ENABLE of its register CTRL.
            address = 0x400D8000 if "RP2350" in sys.implementation._machine else 0x40058000
            machine.mem32[address] &= ~(1 << 30)

    def _count_down(self, _timer: machine.Timer) -> None:
        self._left_s -= 1
        if self._left_s > 0:
            self._hardware.feed()


def join_wifi(wlan: network.WLAN) -> None:
    """Restart the radio, and connect to the access point. Raises OSError."""
    if IS_PICO:
        wlan.deinit()  # `active(False)` would leave its power on
    else:
        wlan.active(False)
    wlan.active(True)
    wlan.disconnect()  # an ESP32 refuses to connect while it still tries
    wlan.connect(SSID, PASSWORD)
    for _ in range(JOIN_S):
        if wlan.isconnected():
            return
        time.sleep(1)
    raise OSError(f"cannot join {SSID}: status {wlan.status()}")


def measure_c(sensor: ds18x20.DS18X20) -> float:
    """Return the temperature. The driver raises a plain Exception for a wrong checksum."""
    found = sensor.scan()
    if not found:
        raise OSError(f"no sensor at pin {SENSOR_PIN}")
    sensor.convert_temp()
    time.sleep_ms(CONVERSION_MS)
    temperature_c = float(sensor.read_temp(found[0]))
    if temperature_c == POWER_ON_C:
        raise OSError("the sensor has not measured: check its power supply")
    return temperature_c


def needs_heat(temperature_c: float, set_point: bytes | None, is_on: bool) -> bool:
    """Return whether the heater should be on. Raises ValueError for a wrong set-point."""
    if set_point is None:
        return False
    wanted_c = float(set_point.decode())
    if not LOWEST_C <= wanted_c <= HIGHEST_C:
        raise ValueError(f"the set-point {wanted_c} is not between {LOWEST_C} and {HIGHEST_C}")
    return temperature_c < (wanted_c if is_on else wanted_c - HYSTERESIS_C)


def control(heater: machine.Pin, watchdog: Watchdog) -> None:
    """Measure, publish and switch after every period, and when the set-point changes."""
    wlan = network.WLAN(network.STA_IF)
    sensor = ds18x20.DS18X20(onewire.OneWire(machine.Pin(SENSOR_PIN)))
    client = Client(GATEWAYS, token=TOKEN, timeout_s=TIMEOUT_S)
    watch = client.watch_key("set-points/attic")
    set_point = None
    contact_ms = time.ticks_ms()
    while True:
        watchdog.feed()
        try:
            # A radio that has stalled still says that it is connected.
            has_stalled = time.ticks_diff(time.ticks_ms(), contact_ms) > 1000 * STALLED_S
            if has_stalled or not wlan.isconnected():
                heater.off()
                contact_ms = time.ticks_ms()
                join_wifi(wlan)
            change = watch.wait(PERIOD_S)
            contact_ms = time.ticks_ms()
            watchdog.feed()
            if change is not None:
                set_point = change.value
            temperature_c = measure_c(sensor)
            # The key expires if this device fails, so nobody trusts an old temperature.
            client.put("sensors/attic/temperature", f"{temperature_c:.1f}", ttl_s=3 * PERIOD_S)
            heater.value(needs_heat(temperature_c, set_point, bool(heater.value())))
        except Exception as error:  # noqa: BLE001 (whatever it is, off is safe)
            heater.off()
            print("the heater is off:", repr(error))
            time.sleep(RETRY_S)


heater = machine.Pin(HEATER_PIN, machine.Pin.OUT, value=0)
watchdog = Watchdog()
try:
    control(heater, watchdog)
except KeyboardInterrupt:  # this is also how mpremote begins
    watchdog.release()
finally:
    heater.off()
