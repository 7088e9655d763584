"""Runs on the laptop: stays subscribed, and prints each login and message as a line of JSON."""

import json
import sys
import time
from contextlib import suppress

import paho.mqtt.client as mqtt

KEEPALIVE_S = 5
RETRY_S = 0.2


def note(topic: str, value: str) -> None:
    print(json.dumps([time.monotonic(), topic, value]), flush=True)


def main(host: str, user: str, password: str, *topics: str) -> None:
    def subscribe(client: mqtt.Client, *_: object) -> None:
        note("", "")
        client.subscribe([(topic, 1) for topic in topics])

    while True:
        # paho's own pauses grow, so it would not see when the broker begins to answer.
        client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, reconnect_on_failure=False)
        client.connect_timeout = RETRY_S
        client.username_pw_set(user, password)
        client.on_connect = subscribe
        client.on_message = lambda _client, _data, one: note(one.topic, one.payload.decode())
        with suppress(OSError):
            client.connect(host, keepalive=KEEPALIVE_S)
            client.loop_forever()
        time.sleep(RETRY_S)  # noqa: TID251


if __name__ == "__main__":
    main(*sys.argv[1:])
