"""`raftpi keys make`: create all keys of a cluster in one directory.

DIR/NAME/              the files for /etc/raftpi of the board NAME: keys/node.key, client.key and
                       trusted.toml
DIR/clients/NAME.key   keys for people and programs elsewhere, with a trusted.toml beside them
DIR/trusted.toml       all public keys

The command can be repeated, for example after a new member was added to raftpi.toml. It never
removes a public key from trusted.toml, because a secret key may already have been moved to its
board.
"""

import os
import stat
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from raftpi.config.file import MemberAddress, load_members
from raftpi.errors import ConfigurationError, KeyProblem, UsageError
from raftpi.system.durable_file import sync_directory_if_possible
from raftpi.system.paths import quoted
from raftpi.transport.keys import (
    TRUST_NAME,
    Trust,
    TrustedClient,
    TrustedNode,
    make_key_pair,
    name_problem,
    read_key,
    read_trust,
    write_key,
    write_trust,
)

CLIENTS_NAME = "clients"
KEYS_NAME, NODE_KEY_NAME, CLIENT_KEY_NAME = "keys", "node.key", "client.key"
# The group `raftpi` may read the client key of a board. Only the owner may read other keys.
CLIENT_KEY_MODE, KEY_MODE = 0o640, 0o600


@dataclass(frozen=True, slots=True, kw_only=True)
class MadeKey:
    """One key of the set. `path` is "" if the key file is no longer in the directory."""

    path: str
    shown_path: str
    user: str
    public: str
    created: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class MadeKeys:
    """The result of `raftpi keys make`. `notes` are hints about keys that should be removed."""

    directory: Path
    keys: tuple[MadeKey, ...]
    notes: tuple[str, ...]

    def as_json(self) -> dict[str, object]:
        """Return the JSON of `raftpi keys make --json`."""
        keys = [
            {"path": key.path, "user": key.user, "public": key.public, "created": key.created}
            for key in self.keys
        ]
        return {
            "directory": str(self.directory),
            "trusted": str(self.directory / TRUST_NAME),
            "keys": keys,
            "notes": list(self.notes),
        }

    def next_steps(self) -> list[str]:
        """Return the lines that explain how to install the keys."""
        return [
            f"Copy {self.directory}/NAME to /etc/raftpi of the board NAME. There keys/ must belong",
            "to raftpi:raftpi, and client.key to root:raftpi. Add to raftpi.toml:",
            "  [security]",
            '  keys = "/etc/raftpi/keys"',
            "Then delete the secret keys here.",
        ]


def make_key_set(
    directory: Path, config: Path, *, admins: Sequence[str], ordinary: Sequence[str]
) -> MadeKeys:
    """Create the missing keys. Raises UsageError, KeyProblem."""
    try:
        members = load_members(config)
    except ConfigurationError as error:
        raise UsageError(str(error)) from error
    roles = _roles(members, admins, ordinary)
    _make_directory(directory)
    trust_path = directory / TRUST_NAME
    trust = read_trust(trust_path) if trust_path.exists() else Trust(nodes=(), clients=())
    builder = _KeySetBuilder(directory, trust)
    for member in members:
        builder.add_member(member)
    for name, role in roles.items():
        builder.add_client(name, role, directory / CLIENTS_NAME / f"{name}.key", KEY_MODE)
    builder.keep_former_members(members)
    builder.write(members)
    return MadeKeys(directory=directory, keys=tuple(builder.keys), notes=tuple(builder.notes))


class _KeySetBuilder:
    """Creates keys and collects the new trusted.toml, which keeps every earlier public key."""

    def __init__(self, directory: Path, trust: Trust) -> None:
        self._directory = directory
        self._before = trust
        self._nodes: list[TrustedNode] = []
        self._clients = list(trust.clients)
        self.keys: list[MadeKey] = []
        self.notes: list[str] = []

    def add_member(self, member: MemberAddress) -> None:
        """Create the node key and the client key of a board."""
        board_directory = self._directory / member.name
        _make_directory(board_directory)
        _make_directory(board_directory / KEYS_NAME)
        known = list(self._before.node_keys(member.id))
        path = board_directory / KEYS_NAME / NODE_KEY_NAME
        public = self._key(path, known[:1], f"node:{member.id}", KEY_MODE)
        if public not in known:
            if known:
                self.notes.append(
                    f"node {member.id} has a new key. The old one is still accepted: when no board "
                    f'uses it any more, remove the [[node]] with public = "{known[0]}" from '
                    f"{self._directory / TRUST_NAME}"
                )
            known.insert(0, public)
        self._nodes += [
            TrustedNode(
                id=member.id,
                name=member.name,
                client=member.client,
                status=member.status,
                public=key,
            )
            for key in known
        ]
        self.add_client(member.name, "admin", board_directory / CLIENT_KEY_NAME, CLIENT_KEY_MODE)

    def add_client(self, name: str, role: str, path: Path, mode: int) -> None:
        """Create the key of a client. Raises UsageError if it already has another role."""
        if mode == KEY_MODE:
            _make_directory(path.parent)
        known = [client for client in self._clients if client.name == name]
        if known and known[0].role != role:
            raise UsageError(
                f"{name} already has the role {known[0].role}; to change it to {role}, edit "
                f"{self._directory / TRUST_NAME} first"
            )
        public = self._key(path, [client.public for client in known], f"{role}:{name}", mode)
        if public not in [client.public for client in known]:
            self._clients.append(TrustedClient(name=name, role=role, public=public))

    def keep_former_members(self, members: Sequence[MemberAddress]) -> None:
        """Keep the keys of nodes that are not in raftpi.toml, and add a note for the user."""
        ids = {member.id for member in members}
        former = [node for node in self._before.nodes if node.id not in ids]
        self._nodes += former
        self.notes += [
            f"{node.name} (node {node.id}) is no longer a member, but its key is still accepted: "
            f"to reject it, remove its [[node]] from {self._directory / TRUST_NAME}"
            for node in former
        ]

    def write(self, members: Sequence[MemberAddress]) -> None:
        """Write the same trusted.toml into every directory."""
        trust = Trust(nodes=tuple(self._nodes), clients=tuple(self._clients))
        boards = [self._directory / member.name for member in members]
        clients = self._directory / CLIENTS_NAME
        for directory in (self._directory, *boards, *([clients] if clients.is_dir() else [])):
            write_trust(directory / TRUST_NAME, trust)

    def _key(self, path: Path, known: Sequence[str], user: str, mode: int) -> str:
        """Return the public key of a file. Create the file if this user has no key yet."""
        shown_path, created = str(path.relative_to(self._directory)), False
        if os.path.lexists(path):
            public = read_key(path, group_may_read=mode == CLIENT_KEY_MODE).public
        elif known:
            # The key was moved to its board or user. A new key would lock them out.
            public, shown_path = known[0], "(moved)"
        else:
            pair = make_key_pair()
            write_key(path, pair, mode=mode)
            public, created = pair.public, True
        self.keys.append(
            MadeKey(
                path=str(path) if shown_path != "(moved)" else "",
                shown_path=shown_path,
                user=user,
                public=public,
                created=created,
            )
        )
        return public


def _roles(
    members: Sequence[MemberAddress], admins: Sequence[str], ordinary: Sequence[str]
) -> dict[str, str]:
    """Return the role of each client that the user named. Raises UsageError."""
    taken = {member.name.lower() for member in members}
    reserved = sorted(taken & {CLIENTS_NAME, TRUST_NAME})
    if reserved:
        raise UsageError(f"a board cannot have the name {reserved[0]} here; give it another name")
    roles: dict[str, str] = {}
    for role, names in (("admin", admins), ("ordinary", ordinary)):
        for name in names:
            problem = name_problem(name)
            if problem:
                raise UsageError(f"the name {name!r} {problem}")
            if name.lower() in taken:
                raise UsageError(f"{name} is a board, which always gets its own client key")
            if roles.setdefault(name, role) != role:
                raise UsageError(f"use only one of --admin {name} and --client {name}")
    return roles


def _make_directory(path: Path) -> None:
    """Create a directory that only its owner can open. Raises KeyProblem."""
    try:
        path.mkdir(mode=0o700, parents=False, exist_ok=True)
        sync_directory_if_possible(path.parent)
        found = path.stat(follow_symlinks=False)
    except FileNotFoundError as error:
        raise KeyProblem(f"cannot create {path}: {path.parent} does not exist") from error
    except OSError as error:
        raise KeyProblem(f"cannot create {path}: {error.strerror}") from error
    if not stat.S_ISDIR(found.st_mode):
        raise KeyProblem(f"{path} is a link; keys need a real directory")
    if found.st_mode & stat.S_IWOTH:
        raise KeyProblem(f"everybody can write to {path}: chmod 700 {quoted(path)}")
