"""The program beside the heater. It obeys only the board that holds the lock.

    python heater.py 192.168.1.20:9000

A command is a UDP packet with the state, the token of the lock and the name of the board:
"on 57 pi2". The token grows with every holder, so a smaller one comes from a board that was paused
and does not know yet that another one has taken over. Everybody in the network can send commands.
"""

import signal
import socket
import sys

# The heater is switched off if no board has sent a command for this long.
SILENCE_S = 5.0


def switch(is_on: bool) -> None:
    """Replace this by your hardware, such as `relay.value = is_on` with gpiozero."""


def obey_commands() -> None:
    """Print each change, and each command that is refused."""
    host, _, port = sys.argv[1].rpartition(":")
    newest, last = 0, ""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as commands:
        commands.bind((host, int(port)))
        commands.settimeout(SILENCE_S)
        while True:
            try:
                state, number, board = commands.recv(1024).decode().split()
                token = int(number)
            except TimeoutError:
                state, token, board = "off", newest, "nobody"
            except ValueError:
                continue  # not a command
            is_refused = token < newest
            if not is_refused:
                newest = token
                switch(state == "on")
            line = f"{'refused' if is_refused else state} {token} {board}"
            if line != last:
                print(line, flush=True)
                last = line


def main() -> None:
    """Obey the commands, and switch the heater off at the end."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    try:
        obey_commands()
    finally:
        switch(False)


if __name__ == "__main__":
    main()
