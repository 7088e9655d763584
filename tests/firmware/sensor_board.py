"""Runs the sensor example on MicroPython's unix port, with stand-ins for the board.

The argument is a folder with main.py. There, the file `temperature` is what the sensor
measures, `wifi` exists while the access point works, and `heater` is the level of the output.
"""

# MicroPython has no pathlib.
# ruff: noqa: PTH123, PTH208
import os
import sys

folder = sys.argv[1]


class Pin:
    OUT = 1

    def __init__(self, number, mode=None, *, value=None):
        self.value(value)

    def value(self, level=None):
        if level is None:
            return getattr(self, "level", 0)
        self.level = int(level)
        with open(folder + "/heater", "w") as file:
            file.write(str(self.level))
        return None

    def off(self):
        self.value(0)


class WLAN:
    def __init__(self, interface):
        self.is_active = self.is_joining = False

    def active(self, is_active):
        self.is_active = is_active

    def connect(self, ssid, key):
        if self.is_joining or not self.is_active:
            raise OSError("Wifi Internal Error")
        self.is_joining = True

    def disconnect(self):
        self.is_joining = False

    def isconnected(self):
        return self.is_joining and "wifi" in os.listdir(folder)

    def status(self):
        return -2


class DS18X20:
    def __init__(self, bus):
        self.measured = None

    def scan(self):
        return [b"rom"] if "temperature" in os.listdir(folder) else []

    def convert_temp(self):
        with open(folder + "/temperature") as file:
            self.measured = float(file.read())

    def read_temp(self, rom):
        return self.measured


for name, members in {
    "machine": {"Pin": Pin},
    "network": {"WLAN": WLAN, "STA_IF": 0},
    "onewire": {"OneWire": lambda pin: pin},
    "ds18x20": {"DS18X20": DS18X20},
}.items():
    sys.modules[name] = type(name, (), members)

sys.path.append(folder)
__import__("main")
