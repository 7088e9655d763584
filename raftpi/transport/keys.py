"""Key files, and trusted.toml with the public keys that may connect.

A key file is TOML with `public` and `secret`, each a CURVE key of 32 bytes written as 40 characters
of Z85: zmq_curve(7), ZeroMQ RFC 32. Only its owner may read it, and for client keys a group. A
secret never appears in a message or a `repr`.

trusted.toml holds nothing secret and is the same on every board. A node may have several [[node]]
tables while its key is being changed: all of these keys may connect, and others who connect to the
node try them in turn.
"""

import os
import pwd
import re
import stat
import tomllib
from copy import copy
from dataclasses import asdict, field, fields
from pathlib import Path
from typing import Any, NamedTuple

import zmq

from raftpi.errors import KeyProblem
from raftpi.formats.endpoint import normal_endpoint
from raftpi.formats.toml_file import TOML_ENCODING, format_table
from raftpi.formats.toml_tables import find_tables, parse_document, suggestion
from raftpi.frozen import frozen_dataclass
from raftpi.system.durable_file import replace_file, set_mode, sync_directory
from raftpi.system.file_changes import FileChanges
from raftpi.system.paths import expand_home, quoted
from raftpi.system.portable import sync_file
from raftpi.transport.address_hints import BOARD_HINTS, HINTS_NAME, AddressHints

KEY_CHARACTERS = 40
FILE_BYTES = 4096
Z85_ALPHABET = (
    "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#"
)
FINGERPRINT_CHARACTERS = 8
# The permissions that a key file may have: all for its owner, and reading for a group.
OWNER_BITS, GROUP_READ_BIT = 0o700, 0o040

_Z85_DIGITS = {character: digit for digit, character in enumerate(Z85_ALPHABET)}
_Z85_GROUP_CHARACTERS = 5


class KeyExists(KeyProblem):
    """There is already a file at this path. Keys are never overwritten."""


@frozen_dataclass(kw_only=True)
class KeyPair:
    """A public key and its secret key, as Z85 text. `repr` does not show the secret."""

    public: str
    secret: str = field(repr=False)


def make_key_pair() -> KeyPair:
    """Return a new key pair. Ansible can read its public key, because it looks like no template."""
    while True:
        public, secret = zmq.curve_keypair()
        if not any(mark in public for mark in (b"{{", b"{%", b"{#")):
            return KeyPair(public=public.decode(), secret=secret.decode())


def fingerprint(public: str) -> str:
    """Return the beginning of a public key, which is enough for people to compare."""
    return public[:FINGERPRINT_CHARACTERS]


def is_public_key(value: object) -> bool:
    """Return whether this is Z85 text of 32 bytes that are not all zero.

    A secret key has the same form.
    """
    if not isinstance(value, str) or len(value) != KEY_CHARACTERS or not value.strip("0"):
        return False
    if any(character not in _Z85_DIGITS for character in value):
        return False
    groups = range(0, KEY_CHARACTERS, _Z85_GROUP_CHARACTERS)
    return all(_group_value(value[at : at + _Z85_GROUP_CHARACTERS]) < 1 << 32 for at in groups)


def format_key(pair: KeyPair) -> str:
    """Return the text of a key file."""
    head = "# raftpi key; secret: never copy it to another machine\n"
    return head + format_table("", public=pair.public, secret=pair.secret)


def write_key(
    path: Path, pair: KeyPair, *, mode: int = 0o600, owner: tuple[int, int] | None = None
) -> None:
    """Write a new key file, synced to disk. `owner` is (uid, gid).

    Invariant: at no time can anyone read the secret who may not read the finished file. Raises
    KeyExists if there is a file already, and KeyProblem if the key cannot be written.
    """
    try:
        directory = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
        try:
            _write_and_link(directory, path, format_key(pair).encode(), mode, owner)
            sync_directory(path.parent)
        finally:
            os.close(directory)
    except FileExistsError as error:
        raise KeyExists(f"{path} already exists; a key is never overwritten") from error
    except FileNotFoundError as error:
        raise KeyProblem(
            f"{path}: there is no directory {path.parent}; create it: "
            f"mkdir -m 700 {quoted(path.parent)}"
        ) from error
    except PermissionError as error:
        raise KeyProblem(
            f"{path}: cannot write the key or set its owner: {error.strerror}; try again with sudo"
        ) from error
    except OSError as error:
        raise KeyProblem(f"{path}: cannot write the key: {error.strerror}") from error


def _write_and_link(
    directory: int, path: Path, data: bytes, mode: int, owner: tuple[int, int] | None
) -> None:
    """Write a temporary file and link it to `path`: unlike a rename, a link never overwrites."""
    temporary = f".{path.name}.{os.urandom(8).hex()}"
    flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC
    fd = os.open(temporary, flags, 0o600, dir_fd=directory)
    try:
        if owner is not None:
            os.fchown(fd, *owner)
        set_mode(fd, mode)
        if stat.S_IMODE(os.fstat(fd).st_mode) != mode:
            raise KeyProblem(
                f"{path}: this file system does not store permissions, so other users could read "
                "the key; use a directory on a Linux file system, like ext4"
            )
        if os.write(fd, data) != len(data):
            raise KeyProblem(f"{path}: cannot write the key: no space left")
        sync_file(fd)
        os.link(temporary, path.name, src_dir_fd=directory, dst_dir_fd=directory)
    finally:
        os.close(fd)
        os.unlink(temporary, dir_fd=directory)


def read_key(path: Path, *, group_may_read: bool = False) -> KeyPair:
    """Return the pair in a file. Raises KeyProblem, which says how to solve the problem.

    The group may always read a file of root, as in PostgreSQL: that is how root gives a key to a
    service that must not change it, and how Kubernetes mounts a Secret.
    """
    try:
        # Without O_NONBLOCK, opening a pipe would wait until a program writes to it.
        fd = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
        try:
            found = os.fstat(fd)
            if not stat.S_ISREG(found.st_mode):
                raise KeyProblem(f"{path} is not a file; create a key with: raftpi keys new FILE")
            data = os.read(fd, FILE_BYTES + 1)
        finally:
            os.close(fd)
    except FileNotFoundError as error:
        if path.is_symlink():
            raise KeyProblem(f"{path} is a link to a missing file; delete it") from error
        remedy = f"raftpi keys new {quoted(path)}"
        raise KeyProblem(f"{path}: no such key; create one with: {remedy}") from error
    except PermissionError as error:
        raise KeyProblem(
            f"{path}: the user {_user_name(os.geteuid())} has no permission to read this key; run "
            "the command as its owner, or with sudo"
        ) from error
    except OSError as error:
        raise KeyProblem(f"{path}: cannot read the key: {error.strerror}") from error
    _check_mode(path, found, group_may_read=group_may_read)
    return key_in(data, path)


def _check_mode(path: Path, found: os.stat_result, *, group_may_read: bool) -> None:
    mode = stat.S_IMODE(found.st_mode)
    allowed = OWNER_BITS | (GROUP_READ_BIT if group_may_read or found.st_uid == 0 else 0)
    too_much = mode & ~allowed & 0o777
    if not too_much:
        return
    who = "everybody" if too_much & 0o007 else "its group"
    action = "write" if too_much & 0o022 else "read"
    best = "640" if group_may_read else "600"
    remedy = f"chmod {best} {quoted(path)}"
    if "KUBERNETES_SERVICE_HOST" in os.environ:
        remedy += ", or for a Secret set `defaultMode: 0440` in its volume and `fsGroup` in the pod"
    raise KeyProblem(
        f"{path}: {who} can {action} this secret key (mode {mode:04o}): {remedy}; if "
        "this machine has other users, create a new key"
    )


def key_in(data: bytes, path: Path) -> KeyPair:
    """Return the pair in the content of a key file. Raises KeyProblem."""
    # The content may be secret, so no message quotes it.
    shape = f'{path} is not a key file: it needs the lines public = "…" and secret = "…"'
    try:
        if len(data) > FILE_BYTES:
            raise KeyProblem(f"{path} is not a key file: it is larger than {FILE_BYTES} bytes")
        document = tomllib.loads(data.decode(TOML_ENCODING))
    except (ValueError, RecursionError):
        raise KeyProblem(shape) from None
    if set(document) != {"public", "secret"}:
        raise KeyProblem(shape)
    for name, value in document.items():
        if not is_public_key(value):
            raise KeyProblem(
                f"{path} is damaged: its {name} key is not {KEY_CHARACTERS} characters of Z85; "
                "move it away and create a new one with: raftpi keys new"
            )
    pair = KeyPair(public=document["public"], secret=document["secret"])
    if zmq.curve_public(pair.secret.encode()).decode() != pair.public:
        raise KeyProblem(
            f"{path} is damaged: its public key does not belong to its secret key; move it away "
            "and create a new one with: raftpi keys new"
        )
    return pair


def _group_value(group: str) -> int:
    """Return the number that five characters of Z85 stand for; valid ones have 32 bits."""
    number = 0
    for character in group:
        number = number * len(Z85_ALPHABET) + _Z85_DIGITS[character]
    return number


def _user_name(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return str(uid)


# --- trusted.toml ---------------------------------------------------------------------------

ROLES = ("admin", "ordinary")
TABLES = ("node", "client")
LAST_NODE_ID = 65_535
# Hundreds of keys need a tenth of this. A larger file is not a trusted.toml.
TRUST_FILE_BYTES = 1024 * 1024

_NAME = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9._-]{0,61}[A-Za-z0-9])?")
_NAME_RULE = "1 to 63 letters, digits, dots, dashes or underscores"


@frozen_dataclass(kw_only=True)
class TrustedNode:
    """The public key of a node, and its endpoints for clients and for its status feed."""

    id: int
    name: str
    client: str
    status: str
    public: str


@frozen_dataclass(kw_only=True)
class TrustedClient:
    """The public key of a client; `role` is "admin" or "ordinary"."""

    name: str
    role: str
    public: str


@frozen_dataclass(kw_only=True)
class Trust:
    """All keys that may connect. Invariant: each public key belongs to one node or client."""

    nodes: tuple[TrustedNode, ...]
    clients: tuple[TrustedClient, ...]

    def user_of(self, public: str) -> str:
        """Return the owner of a key: `node:ID`, `admin:NAME`, `ordinary:NAME`, or "" if unknown."""
        for node in self.nodes:
            if node.public == public:
                return f"node:{node.id}"
        for client in self.clients:
            if client.public == public:
                return f"{client.role}:{client.name}"
        return ""

    def node_keys(self, node_id: int) -> tuple[str, ...]:
        """Return the keys of a node, in the order in which to try them when connecting to it."""
        return tuple(node.public for node in self.nodes if node.id == node_id)

    def server_key_at(self, endpoint: str) -> str | None:
        """Return the first key to expect at a client or status endpoint, None if it is unknown."""
        return next(iter(self.server_keys_at(endpoint)), None)

    def server_keys_at(self, endpoint: str) -> tuple[str, ...]:
        """Return all keys of the node with this client or status endpoint, () if it is unknown."""
        wanted = normal_endpoint(endpoint)
        for node in self.nodes:
            if wanted in (normal_endpoint(node.client), normal_endpoint(node.status)):
                return self.node_keys(node.id)
        return ()


def name_problem(name: object) -> str:
    """Return why this cannot be the name of a node or client, or "" if it can."""
    if isinstance(name, str) and _NAME.fullmatch(name):
        return ""
    return f"must be {_NAME_RULE}"


def parse_trust(text: str, source: str) -> Trust:
    """Parse the text of a trusted.toml, called `source` in messages. Raises KeyProblem."""
    document = parse_document(text, source, TABLES)
    nodes = tuple(
        _parse_table(TrustedNode, table, where)
        for where, table in find_tables(document, "node", text, source)
    )
    clients = tuple(
        _parse_table(TrustedClient, table, where)
        for where, table in find_tables(document, "client", text, source)
    )
    if not nodes:
        raise KeyProblem(f"{source} has no [[node]]; every member needs one")
    _check_unique(nodes, clients, source)
    return Trust(nodes=nodes, clients=clients)


def read_trust(path: Path) -> Trust:
    """Read a trusted.toml. Raises KeyProblem."""
    try:
        text = read_public_file(path, TRUST_NAME)
    except FileNotFoundError as error:
        raise KeyProblem(
            f"{path}: no such file. It lists the accepted public keys: copy it from another board, "
            "or create it with: raftpi keys make"
        ) from error
    return parse_trust(text, str(path))


def read_public_file(path: Path, what: str) -> str:
    """Return the text of a file with public keys. Raises FileNotFoundError and KeyProblem."""
    try:
        with path.open("rb") as file:
            mode = os.fstat(file.fileno()).st_mode
            data = file.read(TRUST_FILE_BYTES + 1)
    except FileNotFoundError:
        raise
    except OSError as error:
        raise KeyProblem(f"{path}: cannot read the file: {error.strerror}") from error
    if mode & stat.S_IWOTH:
        raise KeyProblem(
            f"{path}: everybody can write to this file, and so give themselves access: chmod 644 "
            f"{quoted(path)}"
        )
    if len(data) > TRUST_FILE_BYTES:
        raise KeyProblem(f"{path}: not a {what} (larger than 1 MiB)")
    try:
        return data.decode(TOML_ENCODING)
    except UnicodeDecodeError as error:
        raise KeyProblem(f"{path}: not UTF-8; save the file as UTF-8") from error


def write_trust(path: Path, trust: Trust) -> bool:
    """Replace a trusted.toml atomically, synced to disk. Return whether its content changed.

    Raises KeyProblem if it cannot be written, or if `read_trust` would reject it.
    """
    text = format_trust(trust)
    parse_trust(text, str(path))
    data = text.encode()
    try:
        if path.is_file() and not path.is_symlink() and path.read_bytes() == data:
            return False
        replace_file(path, data, mode=0o644)
    except OSError as error:
        raise KeyProblem(f"{path}: cannot write the file: {error.strerror}") from error
    return True


def format_trust(trust: Trust) -> str:
    """Return the text of a trusted.toml."""
    head = (
        "# The public keys of all accepted nodes and clients. Nothing here is secret.\n"
        "# The same on every board; after a change: systemctl reload raftpi\n"
    )
    nodes = [format_table("[[node]]", **asdict(node)) for node in trust.nodes]
    clients = [format_table("[[client]]", **asdict(client)) for client in trust.clients]
    return "\n".join([head, *nodes, *clients])


def _parse_table(kind: type[Any], table: object, where: str) -> Any:
    """Return a table as an instance of `kind`.

    Raises KeyProblem for keys that are unknown, missing or not valid.
    """
    if not isinstance(table, dict):
        raise KeyProblem(f"{where} is not a table")
    names = [f.name for f in fields(kind)]
    for name in table:
        if name not in names:
            raise KeyProblem(f"{where}: {name}: unknown setting{suggestion(name, names)}")
    for name in names:
        if name not in table:
            raise KeyProblem(f"{where}: {name} is missing; it needs {', '.join(names)}")
        problem = value_problem(name, table[name])
        if problem:
            raise KeyProblem(f"{where}: {name} {problem}")
    return kind(**table)


def value_problem(name: str, value: object) -> str:
    """Return what is wrong with a value, as the end of a sentence, or "" if nothing is."""
    if name == "id":
        is_whole = isinstance(value, int) and not isinstance(value, bool)
        if not (is_whole and 1 <= value <= LAST_NODE_ID):  # type: ignore[operator]  # is whole
            return f"must be a whole number from 1 to {LAST_NODE_ID}"
    elif name == "public":
        if not is_public_key(value):
            return f"must be a public key: {KEY_CHARACTERS} characters of Z85, in quotes"
    elif name == "role":
        if value not in ROLES:
            return "must be " + " or ".join(f'"{role}"' for role in ROLES)
    elif name == "name":
        return name_problem(value)
    elif not (isinstance(value, str) and normal_endpoint(value)):
        return 'must be an endpoint like "tcp://10.0.0.1:7201"'
    return ""


def _check_unique(
    nodes: tuple[TrustedNode, ...], clients: tuple[TrustedClient, ...], source: str
) -> None:
    """Check that no key, name or endpoint is used twice. Raises KeyProblem."""
    owners: dict[tuple[str, str], str] = {}

    def claim(kind: str, value: str, owner: str) -> None:
        other = owners.setdefault((kind, value), owner)
        if other != owner:
            raise KeyProblem(f"{source}: {owner} and {other} have the same {kind}")

    users = [(f"node {node.id}", node.public) for node in nodes]
    users += [(f"client {client.name}", client.public) for client in clients]
    keys: set[str] = set()
    for owner, public in users:
        claim("public key", public, owner)
        if public in keys:
            raise KeyProblem(f"{source}: {owner} has the same public key twice")
        keys.add(public)
    for node in nodes:
        owner = f"node {node.id}"
        claim("name", node.name.lower(), owner)
        for endpoint in {normal_endpoint(node.client), normal_endpoint(node.status)}:
            claim("endpoint", endpoint, owner)
    for client in clients:
        if any(other.name == client.name and other.role != client.role for other in clients):
            raise KeyProblem(f"{source}: client {client.name} has two roles; keep one")


# --- the key of a client --------------------------------------------------------------------

TRUST_NAME = "trusted.toml"
# The file on a board. Client keys on the board need no copy of it in their directory.
BOARD_TRUST = Path("/etc/raftpi") / TRUST_NAME


class Offer(NamedTuple):
    """The trusted.toml that the node at `source` sent while the client had the keys `replaces`."""

    source: str
    text: bytes
    replaces: Trust


class TrustFile:
    """The trusted.toml of a client, which can become older than those of the boards.

    `latest` is what all connections with this key use instead of `ClientKey.trust`, or None while
    that is the newest. `hints` are the addresses of its nodes. Several threads may use it.
    """

    def __init__(self, path: Path | None = None) -> None:
        """`path` is None if the keys come from no file."""
        self.path = path
        self.latest: Trust | None = None
        # A client that finds a key that it does not know asks the nodes, but not before this time.
        self.next_request_us = 0
        # When to ask the node at an endpoint for its file again, and the last answer of any node.
        self.offer_due_us: dict[str, int] = {}
        self.offer: Offer | None = None
        # Normal endpoints: those at which a node has answered that names another one for itself,
        # and those that the boards name, with the id of the node.
        self.own_endpoints: set[str] = set()
        self.named_ids: dict[str, int] = {}
        # Why the file could not be read again, so that the former keys are still in use.
        self.problem = ""
        if path is not None and os.path.realpath(path) == os.path.realpath(BOARD_TRUST):
            self.hints = AddressHints(BOARD_HINTS, may_write=False)
        else:
            self.hints = AddressHints(path and path.absolute().with_name(HINTS_NAME))
        self._changes = FileChanges(path)

    def reread(self) -> None:
        """Use what is in the file now, if somebody has changed it."""
        changes = copy(self._changes)  # until the file is read, other threads see the change too
        if self.path is not None and changes.take():
            try:
                self.latest, self.problem = read_trust(self.path), ""
            except KeyProblem as error:
                changes.failed(error)
                self.problem = str(error)
            self._changes = changes

    def save(self) -> bool:
        """Write `latest` to the file. Return False if it remains old, because it is not the user's.

        Only the administrator changes files below /etc, and those that a board uses.
        """
        trust = self.latest
        if self.path is None or trust is None:
            return True
        try:
            found = self.path.lstat()
            is_system = Path("/etc") in self.path.resolve().parents and os.geteuid() != 0
            if (
                not stat.S_ISREG(found.st_mode)
                or found.st_uid != os.geteuid()
                or is_system
                or self.path.resolve() == BOARD_TRUST.resolve()
            ):
                return False
            replace_file(self.path, format_trust(trust).encode(), mode=stat.S_IMODE(found.st_mode))
        except OSError:
            return False
        self._changes.take()
        return True


class KeyFile:
    """The file of a client's key, which may get another key while a program uses it.

    On a board, ansible/rotate-keys.yml does so. For some time, the nodes accept both keys.
    """

    def __init__(self, path: Path | None = None) -> None:
        """`path` is None if the key comes from no file."""
        self._path = path
        self._changes = FileChanges(path)
        self._latest: KeyPair | None = None

    def latest(self) -> KeyPair | None:
        """Return the key that has replaced the one that was loaded, or None."""
        changes = copy(self._changes)  # until the file is read, other threads see the change too
        if self._path is not None and changes.take():
            try:
                self._latest = read_key(self._path, group_may_read=True)
            except KeyProblem as error:
                changes.failed(error)
            self._changes = changes
        return self._latest


@frozen_dataclass(kw_only=True)
class ClientKey:
    """The key pair of a client, and the keys of the nodes that it expects.

    `pair` and `trust` are what was in `key_file` and `file` when the key was loaded.
    """

    pair: KeyPair
    trust: Trust
    file: TrustFile = field(default_factory=TrustFile, compare=False, repr=False)
    key_file: KeyFile = field(default_factory=KeyFile, compare=False, repr=False)

    @property
    def current_pair(self) -> KeyPair:
        """The key for new connections."""
        return self.key_file.latest() or self.pair

    @property
    def current_trust(self) -> Trust:
        """The keys that are expected now."""
        return self.file.latest or self.trust


def load_client_key(path: Path) -> ClientKey:
    """Return the key in `path`, with the trusted.toml in its directory, or else that of the board.

    Raises KeyProblem.
    """
    path = Path(expand_home(path))
    key_file = KeyFile(path)
    pair = read_key(path, group_may_read=True)
    trust_path = path.parent / TRUST_NAME
    if not trust_path.exists() and BOARD_TRUST.exists():
        trust_path = BOARD_TRUST
    if not trust_path.exists():
        raise KeyProblem(
            f"{trust_path} is missing. It lists the nodes and their keys: copy it from /etc/raftpi "
            f"of any board to the directory of {path}"
        )
    file = TrustFile(trust_path)
    trust = read_trust(trust_path)
    # A key that is not listed is no error: this copy may be older than those of the boards.
    user = trust.user_of(pair.public)
    if user.startswith("node:"):
        raise KeyProblem(
            f"{path} is the key of {user.replace(':', ' ')}, but a client needs its own key: "
            "raftpi keys new"
        )
    return ClientKey(pair=pair, trust=trust, file=file, key_file=key_file)
