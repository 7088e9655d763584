"""A fault for each kind of thing that the role installs: its command, and the playbook's words."""

import re

from tests.deployment.boards.bench.board import Board

UNITS = "/etc/systemd/system"
# A running daemon needs no restart for these.
MILD = {
    "chown root: /var/lib/raftpi/lock": "give /var/lib/raftpi/lock to the user raftpi",
    "chmod 711 /opt/raftpi/releases": "releases the owner root:root and the mode 0755",
    "systemctl disable raftpi": "enable raftpi.service",
    "systemctl stop raftpi-notify.timer": "start raftpi-notify.timer",
    "systemctl disable --now raftpi-web": "enable and start raftpi-web.service",
    f"printf '\\377' > {UNITS}/raftpi-notify.service": f"update {UNITS}/raftpi-notify",
    "rm /usr/lib/python3/dist-packages/raftpi.pth": "create /usr/lib/python3/dist-packages",
    "chown root: /etc/raftpi/keys/node.key": "node.key the owner raftpi:raftpi",
    "chmod 644 /usr/local/bin/raftpi": "bin/raftpi the owner root:root and the mode 0755",
    "truncate -s 200 /etc/raftpi/trusted.toml": "update /etc/raftpi/trusted.toml",
}
RELEASE = {
    "truncate -s 2000 /opt/raftpi/current/raftpi/daemon/__pycache__/main.*.pyc": "repair /opt/"
}
SETTINGS = {
    "truncate -s 150 /etc/raftpi/raftpi.toml": "update /etc/raftpi/raftpi.toml",
    f"truncate -s 1200 {UNITS}/raftpi.service": f"update {UNITS}/raftpi.service",
}
# Every service refuses this file at its next start.
MISSPELT = {
    "sed -i /^level/s/info/degub/ /etc/raftpi/raftpi.toml": "update /etc/raftpi/raftpi.toml",
}


def damage(faults: dict[Board, dict[str, str]]) -> None:
    for board, commands in faults.items():
        board.run("sh", "-ec", "\n".join(commands))
        board.sync()


def assert_all_named(faults: dict[Board, dict[str, str]], printed: str) -> None:
    # Ansible folds long lines.
    changes = re.findall(r"Change(?: on ([\w, ]+))?: (.*?)(?=Change|$)", " ".join(printed.split()))
    for board, commands in faults.items():
        said = [text for names, text in changes if not names or board.name in names.split(", ")]
        missed = [one for one in commands.values() if not any(one in part[:130] for part in said)]
        assert not missed, (board.name, missed, printed[-6000:])
