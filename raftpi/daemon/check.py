"""The checks of a daemon's start, which `raftpi node --check` runs without starting.

Each check calls what the start calls. Nothing is written, so a start may still fail to write.
"""

import errno
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import zmq

from raftpi.config.file import Config
from raftpi.config.hosts_file import hosts_warnings, listen_endpoint, read_hosts
from raftpi.daemon.listeners import Keyring, open_keyring
from raftpi.daemon.memory import check_start
from raftpi.errors import RaftpiError, StorageFailure
from raftpi.fsck.newer_level import check_stored_level
from raftpi.storage.directory import DataDirectory, check_owner
from raftpi.storage.real_disk import RealDisk, lock_holder
from raftpi.storage.recovery import read_contents, read_owner
from raftpi.transport.keys import read_trust
from raftpi.transport.rights_file import read_rights, rights_path
from raftpi.transport.sockets import AddressNotReady, bind

Warn = Callable[[str], None]


def prepare_start(config: Config, warn: Warn) -> Keyring | None:
    """Check hosts, keys and memory, and return the keys. Raise KeyProblem, NotEnoughMemory."""
    for warning in (*config.warnings, *hosts_warnings(config, read_hosts())):
        warn(warning)
    keyring = open_keyring(config)
    for warning in keyring.warnings() if keyring is not None else ():
        warn(warning)
    rights = rights_path(config.security.trusted)
    if keyring is None and config.security.insecure_network and os.path.lexists(rights):
        warn(f"{rights} has no effect: without `keys` in [security], everybody may do everything")
    if memory_warning := check_start(config.node.data):
        warn(memory_warning)
    return keyring


def check_without_starting(config: Config, warn: Warn) -> None:
    """Raise the error with which a start would end.

    A port in use, and what this user may not read, are only warnings: neither is a mistake in the
    files. While a daemon runs, it changes its log and has its ports, so these are left out.
    """
    if config.security.keys is not None:
        # Everybody may read these files, unlike the key that a start reads first.
        with _if_permitted("the trusted keys", warn):
            read_trust(config.security.trusted)
            read_rights(rights_path(config.security.trusted))
    with _if_permitted("the key and the memory", warn):
        prepare_start(config, warn)
    with _if_permitted("the data directory", warn):
        disk = RealDisk()
        directory = DataDirectory(disk, str(config.node.data))
        found = read_owner(disk, directory)
        if found is not None:
            check_owner(directory, found.identity, config.node.id, config.me.name)
        if lock_holder(directory.lock_path):
            return
        if found is not None:
            contents = read_contents(disk, directory, found)
            check_stored_level(disk, directory, found.identity, contents)
    with _if_permitted("the ports", warn):
        _check_ports(config, warn)


@contextmanager
def _if_permitted(what: str, warn: Warn) -> Iterator[None]:
    """End the block with a warning if it fails for lack of permission."""
    try:
        yield
    except (RaftpiError, PermissionError) as error:
        if _errno_of(error) not in (errno.EACCES, errno.EPERM):
            raise
        warn(f"no permission to check {what}; run this with sudo")


def _errno_of(error: Exception) -> int | None:
    """Return the number of the system's error that is, or has caused, this one."""
    return getattr(error.__cause__ or error, "errno", None)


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
                except StorageFailure as error:
                    if _errno_of(error) != errno.EADDRINUSE:
                        raise
                    warn(
                        f"{endpoint} is in use, which is normal while a daemon runs; "
                        "`sudo ss -ltnp` names the program"
                    )
    finally:
        context.destroy(linger=0)
