"""A fault for each kind of thing that the role installs: its command, and the playbook's words."""

from tests.deployment.boards.bench.board import Board

UNITS = "/etc/systemd/system"
# A running daemon needs no restart for these.
MILD = {
    "chown root: /var/lib/raftpi/lock": "lock does not belong to the user raftpi",
    "chmod 711 /opt/raftpi/releases": "releases has the owner root:root and the mode 0711",
    "systemctl disable raftpi": "raftpi.service is not enabled",
    "systemctl stop raftpi-notify.timer": "raftpi-notify.timer does not run",
    "systemctl disable --now raftpi-web": "raftpi-web.service is not enabled and does not run",
    f"printf '\\377' > {UNITS}/raftpi-notify.service": "raftpi-notify.service has other content",
    "rm /usr/lib/python3/dist-packages/raftpi.pth": "raftpi.pth is missing",
    "chown root: /etc/raftpi/keys/node.key": "node.key has the owner root:root",
    "chmod 644 /usr/local/bin/raftpi": "bin/raftpi has the owner root:root and the mode 0644",
    "truncate -s 200 /etc/raftpi/trusted.toml": "trusted.toml has other content",
}
RELEASE = {
    "truncate -s 2000 /opt/raftpi/current/raftpi/daemon/__pycache__/main.*.pyc": ".pyc is damaged"
}
SETTINGS = {
    "truncate -s 150 /etc/raftpi/raftpi.toml": "raftpi.toml has other content",
    f"truncate -s 1200 {UNITS}/raftpi.service": "system/raftpi.service has other content",
}
# Every service refuses this file at its next start.
MISSPELT = {
    "sed -i /^level/s/info/degub/ /etc/raftpi/raftpi.toml": "raftpi.toml has other content",
}


def damage(faults: dict[Board, dict[str, str]]) -> None:
    for board, commands in faults.items():
        board.run("sh", "-ec", "\n".join(commands))
        board.sync()


def assert_all_named(faults: dict[Board, dict[str, str]], printed: str) -> None:
    for board, commands in faults.items():
        # Ansible folds long lines.
        said = " ".join(printed.split()).split(f"{board.name}: ")[1:]
        missed = [one for one in commands.values() if not any(one in part[:130] for part in said)]
        assert not missed, (board.name, missed, printed[-6000:])
