"""rights.toml, with the client keys that may only read or write some prefixes.

It lies beside trusted.toml; on a board it is /etc/raftpi/rights.toml. These keys are not in
trusted.toml.

    [[client]]
    name = "attic"
    public = "…"
    read = ["set-points/"]
    write = ["sensors/attic/"]
"""

from pathlib import Path

from raftpi.errors import KeyProblem, UsageError
from raftpi.formats.toml_tables import find_tables, parse_document, suggestion
from raftpi.health.access import KEYS, RIGHTS
from raftpi.rights import Rights, access_digest, rights_from
from raftpi.transport.keys import (
    Trust,
    read_public_file,
    value_problem,
)

RIGHTS_NAME = "rights.toml"
OWNER_PREFIX = "the key "
_SETTINGS = ("name", "public", "read", "write")


def rights_path(trusted: Path) -> Path:
    """Return where the rights.toml is that belongs to a trusted.toml."""
    return trusted.with_name(RIGHTS_NAME)


def read_rights(path: Path) -> dict[str, Rights]:
    """Return the rights by public key; none if there is no such file. Raises KeyProblem."""
    try:
        text = read_public_file(path, RIGHTS_NAME)
    except FileNotFoundError as error:
        if path.is_symlink():
            raise KeyProblem(f"{path} is a link to a missing file; delete it") from error
        return {}
    return parse_rights(text, str(path))


def parse_rights(text: str, source: str) -> dict[str, Rights]:
    """Parse the text of a rights.toml, called `source` in messages. Raises KeyProblem.

    A name may have several keys while its key is being changed, all with the same rights.
    """
    document = parse_document(text, source, ("client",))
    by_key: dict[str, Rights] = {}
    by_owner: dict[str, Rights] = {}
    for where, table in find_tables(document, "client", text, source):
        public, rights = _parse_client(table, where)
        if public in by_key:
            raise KeyProblem(f"{where}: {by_key[public].owner} has this public key already")
        if by_owner.setdefault(rights.owner, rights) != rights:
            raise KeyProblem(f"{where}: {rights.owner} is there already, with other rights")
        by_key[public] = rights
    return by_key


def _parse_client(table: object, where: str) -> tuple[str, Rights]:
    if not isinstance(table, dict):
        raise KeyProblem(f"{where} is not a table")
    for name in table:
        if name not in _SETTINGS:
            raise KeyProblem(f"{where}: {name}: unknown setting{suggestion(name, _SETTINGS)}")
    for name in ("name", "public"):
        if name not in table:
            raise KeyProblem(
                f"{where}: {name} is missing; it needs name, public, and read or write"
            )
        if problem := value_problem(name, table[name]):
            raise KeyProblem(f"{where}: {name} {problem}")
    owner = OWNER_PREFIX + table["name"]
    try:
        return table["public"], rights_from(owner, table.get("read", []), table.get("write", []))
    except UsageError as error:
        raise KeyProblem(f"{where}: {error}") from error


def key_digests(trust: Trust, rights: dict[str, Rights]) -> dict[str, str]:
    """Return the entries of `NodeStatus.access` for the content of both files."""
    roles = [(node.public, str(node.id)) for node in trust.nodes]
    roles += [(one.public, one.role) for one in trust.clients if one.public not in rights]
    return {KEYS: access_digest(roles), RIGHTS: access_digest(rights.items())}


def listed_twice(trust: Trust, rights: dict[str, Rights]) -> list[str]:
    """Return a warning for each key with rights that is in trusted.toml too."""
    return [
        f"{one.owner} of {RIGHTS_NAME} is also in trusted.toml, as {user.replace(':', ' ')}. Only "
        "its rights count: keep it in one file only"
        for public, one in rights.items()
        if (user := trust.user_of(public))
    ]
