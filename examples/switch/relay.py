"""A relay on one member of a cluster of Pico W. It is on while the key `light` is `on`.

It goes off about 6 s after this member loses the quorum, and follows the key again afterwards.
A stalled radio delays the program: in a simulation of that, it took up to 8.2 s.

Connect a relay module that switches on at 3.3 V to GP18 (pin 24), and 4.7 kOhm from there to GND,
which keeps it off during a reset. Install the cluster as docs/MICROCONTROLLERS.md says. Then copy
this file, and switch with button.py or from your computer:

    mpremote cp examples/switch/relay.py :app.py + reset
    python3 -m firmware put light on
"""

from machine import Pin

from firmware.device.cluster import Cluster

relay = Pin(18, Pin.OUT, value=0)


def step(cluster: Cluster) -> None:
    """Follow the key, as long as its value can be trusted."""
    relay.value(cluster.is_current and cluster.get("light") == "on")


def stop() -> None:
    """Switch off: this program has failed, or the member stops."""
    relay.value(0)
