"""The checks of a daemon's start, which `raftpi node --check` runs without starting.

Each check calls what the start calls. Nothing is written, so a start may still fail to write.
"""

from collections.abc import Callable

import zmq

from raftpi.config.file import Config
from raftpi.config.hosts_file import hosts_warnings, listen_endpoint, read_hosts
from raftpi.daemon.listeners import Keyring, open_keyring
from raftpi.daemon.memory import check_start
from raftpi.storage.directory import DataDirectory, check_owner
from raftpi.storage.real_disk import RealDisk, lock_holder
from raftpi.storage.recovery import read_contents, read_owner
from raftpi.transport.sockets import AddressNotReady, bind

Warn = Callable[[str], None]


def prepare_start(config: Config, warn: Warn) -> Keyring | None:
    """Check hosts, keys and memory, and return the keys. Raise KeyProblem, NotEnoughMemory."""
    for warning in (*config.warnings, *hosts_warnings(config, read_hosts())):
        warn(warning)
    keyring = open_keyring(config)
    for warning in keyring.warnings() if keyring is not None else ():
        warn(warning)
    if memory_warning := check_start(config.node.data):
        warn(memory_warning)
    return keyring


def check_without_starting(config: Config, warn: Warn) -> None:
    """Raise the error with which a start would end.

    While a daemon runs, it changes its log and has its ports, so these are left out.
    """
    prepare_start(config, warn)
    disk = RealDisk()
    directory = DataDirectory(disk, str(config.node.data))
    found = read_owner(disk, directory)
    if found is not None:
        check_owner(directory, found.identity, config.node.id, config.me.name)
    if lock_holder(directory.lock_path):
        return
    if found is not None:
        read_contents(disk, directory, found)
    _check_ports(config, warn)


def _check_ports(config: Config, warn: Warn) -> None:
    hosts = read_hosts()
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    try:
        for setting, endpoint in config.me.endpoints():
            if not endpoint.startswith("tcp://"):
                continue  # a Unix socket would leave a file
            with context.socket(zmq.ROUTER) as socket:
                try:
                    bind(socket, listen_endpoint(endpoint, hosts), f"member.{setting}")
                except AddressNotReady as error:
                    warn(f"a start would wait for the network: {error}")
    finally:
        context.destroy(linger=0)
