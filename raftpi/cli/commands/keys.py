"""`raftpi keys` and `raftpi web-token`: manage keys and HTTP tokens.

`raftpi keys` never prints a secret key. `raftpi web-token` prints a new token once; the token file
only contains its hash.
"""

import os
from collections.abc import Container, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.output import columns, print_json, print_line, print_note
from raftpi.config.removed_file import RemovedTokens, append_removed, removed_path
from raftpi.errors import ConfigurationError, KeyProblem, UsageError
from raftpi.rights import rights_from
from raftpi.transport.keys import (
    TRUST_NAME,
    KeyExists,
    Trust,
    fingerprint,
    make_key_pair,
    name_problem,
    read_key,
    read_trust,
    write_key,
)
from raftpi.transport.rights_file import OWNER_PREFIX, RIGHTS_NAME, read_rights, rights_path
from raftpi.web.tokens import ADMIN, LIMITED, READ, add_token, find_token, read_tokens, remove_token

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.config.file import Config
    from raftpi.config.token_file import Token
    from raftpi.rights import Rights

KEY_SUFFIX = ".key"
KEY_MODE = 0o600


def new(arguments: "Namespace") -> int:
    """Create a key file, or keep an existing one; print its public key."""
    if arguments.next:
        return _new_next(arguments)
    path = Path(arguments.file)
    owner = owner_ids(arguments.owner) if arguments.owner else None
    pair = make_key_pair()
    created = False
    # An existing file is read, so that the user learns if it is not a valid key.
    if not os.path.lexists(path):
        try:
            write_key(path, pair, mode=arguments.mode, owner=owner)
            created = True
        except KeyExists:
            created = False  # another process has just created it
    public = pair.public if created else read_key(path, group_may_read=True).public
    _print_new(arguments, path, public, created=created)
    return 0


def _new_next(arguments: "Namespace") -> int:
    """Create the key that will replace the one in a file; print its public key."""
    from raftpi.transport.key_rotation import create_next

    if arguments.owner or arguments.mode != KEY_MODE:
        raise UsageError("--next takes owner and mode from FILE; leave out --owner and --mode")
    path, pair, created = create_next(Path(arguments.file))
    _print_new(arguments, path, pair.public, created=created)
    return 0


def _print_new(arguments: "Namespace", path: Path, public: str, *, created: bool) -> None:
    if arguments.json:
        print_json({"path": str(path), "public": public, "created": created})
    else:
        print_note(f"{path} {'was created' if created else 'already exists and was kept'}")
        print_line(public)


def switch(arguments: "Namespace") -> int:
    """Put the key that `raftpi keys new --next` has created into use, or take it back."""
    from raftpi.transport import key_rotation

    path = Path(arguments.file)
    change = key_rotation.switch_back if arguments.back else key_rotation.switch
    changed = change(path)
    public = read_key(path, group_may_read=True).public
    if arguments.json:
        print_json({"path": str(path), "public": public, "changed": changed})
        return 0
    if changed:
        which = "the old key again" if arguments.back else "the new key"
        print_note(
            f"{path} has {which}; clients use it immediately, "
            "and a node after: sudo systemctl restart raftpi"
        )
    else:
        missing = key_rotation.old_path(path) if arguments.back else key_rotation.next_path(path)
        print_note(f"nothing to do: there is no {missing}")
    print_line(public)
    return 0


def make(arguments: "Namespace") -> int:
    """Create all keys of a cluster."""
    from raftpi.cli.commands.key_set import make_key_set

    made = make_key_set(
        Path(arguments.directory),
        Path(arguments.config),
        admins=arguments.admin,
        ordinary=arguments.client,
    )
    if arguments.json:
        print_json(made.as_json())
        return 0
    rows = [
        ["new" if key.created else "kept", key.shown_path, key.user, fingerprint(key.public)]
        for key in made.keys
    ]
    for line in columns(rows):
        print_line(line)
    for note in made.notes:
        print_note(note)
    for line in made.next_steps():
        print_line(line)
    return 0


def show(arguments: "Namespace") -> int:
    """Print the public keys in files and directories."""
    keys: list[dict[str, str]] = []
    trusted: list[dict[str, str]] = []
    for path in _files(arguments.paths):
        if path.name == RIGHTS_NAME:
            trusted += _keys_with_rights(path)
        elif path.name.endswith(".toml"):
            trusted += _trusted_keys(path, read_trust(path))
        else:
            public = read_key(path, group_may_read=True).public
            keys.append({"path": str(path), "public": public, "user": _user_of(path, public)})
    if arguments.json:
        print_json({"keys": keys, "trusted": trusted})
        return 0
    rows = [[key["path"], key["user"] or "(not in trusted.toml)", key["public"]] for key in keys]
    rows += [[row["path"], row["user"], _shown_key(row)] for row in trusted]
    for line in columns(rows):
        print_line(line)
    if not rows:
        print_note(f"there are no keys in {', '.join(arguments.paths)}")
    return 0


def owner_ids(text: str) -> tuple[int, int]:
    """Return (uid, gid) of USER or USER:GROUP, names or numbers. Raises UsageError."""
    import grp
    import pwd

    user, mark, group = text.partition(":")
    try:
        entry = pwd.getpwuid(int(user)) if user.isdecimal() else pwd.getpwnam(user)
        uid, gid = entry.pw_uid, entry.pw_gid
    except KeyError:
        if not (user.isdecimal() and group):
            raise UsageError(f"--owner {text}: there is no user {user}") from None
        uid, gid = int(user), -1
    if mark:
        try:
            gid = int(group) if group.isdecimal() else grp.getgrnam(group).gr_gid
        except KeyError:
            raise UsageError(f"--owner {text}: there is no group {group}") from None
    return uid, gid


def _files(paths: list[str]) -> list[Path]:
    """Return the files, and for each directory all key files and lists of keys below it."""
    files: list[Path] = []
    for path in map(Path, paths):
        if not path.is_dir():
            files.append(path)
            continue
        try:
            # Path.rglob would silently skip directories that this user may not open.
            within = [
                Path(folder, name)
                for folder, _, names in os.walk(path, onerror=_raise)
                for name in names
            ]
        except OSError as error:
            raise KeyProblem(f"{error.filename}: {error.strerror}; try again with sudo") from error
        lists = (TRUST_NAME, RIGHTS_NAME)
        found = sorted(file for file in within if file.suffix == KEY_SUFFIX or file.name in lists)
        if not found:
            raise KeyProblem(f"{path} contains no key file and no {TRUST_NAME}")
        files += found
    return files


def _raise(error: OSError) -> None:
    raise error


def _trusted_keys(path: Path, trust: Trust) -> list[dict[str, str]]:
    publics = [node.public for node in trust.nodes]
    publics += [client.public for client in trust.clients]
    return [
        {"path": str(path), "user": trust.user_of(public), "public": public} for public in publics
    ]


def _keys_with_rights(path: Path) -> list[dict[str, str]]:
    if not os.path.lexists(path):
        raise KeyProblem(f"{path}: no such file")
    return [
        {"path": str(path), "user": _limited(rights), "public": public, "rights": rights.summary()}
        for public, rights in read_rights(path).items()
    ]


def _limited(rights: "Rights") -> str:
    return f"limited:{rights.owner.removeprefix(OWNER_PREFIX)}"


def _shown_key(row: dict[str, str]) -> str:
    return f"{row['public']}  {row.get('rights', '')}".rstrip()


def _user_of(path: Path, public: str) -> str:
    """Return the user of a key according to the lists in its directory or the one above."""
    for directory in (path.parent, path.parent.parent):
        trust_path = directory / TRUST_NAME
        if trust_path.is_file():
            rights = read_rights(rights_path(trust_path)).get(public)
            return _limited(rights) if rights else read_trust(trust_path).user_of(public)
    return ""


def web_token(arguments: "Namespace") -> int:
    """Create a token for a user, delete it with --remove, or show all with --list."""
    name, read, write = arguments.name, arguments.read, arguments.write
    if (read or write) and (arguments.admin or arguments.remove):
        raise UsageError("--read and --write cannot be combined with --admin or --remove")
    if arguments.list:
        if name is not None or read or write or arguments.admin or arguments.remove:
            raise UsageError("--list shows all tokens; it takes no NAME and changes nothing")
    elif name is None:
        raise UsageError("NAME is missing; to see all tokens, use --list")
    elif problem := name_problem(name):
        raise UsageError(f"the name {problem}, not {name!r}")
    else:
        rights_from(name, read, write)  # a wrong prefix must not end the old token
    path, board = (Path(arguments.file), None) if arguments.file else _configured(arguments.config)
    if arguments.list:
        _list_tokens(path, () if board is None else _removed_tokens(board), as_json=arguments.json)
        return 0
    removed = None if board is None else removed_path(board.security.trusted)
    if arguments.remove:
        _remove_token(path, name, removed)
        return 0
    earlier = _list_as_removed(path, name, removed)
    role = ADMIN if arguments.admin else LIMITED if read or write else READ
    if role == READ and earlier is not None and earlier.role == LIMITED:
        role, read, write = LIMITED, earlier.read, earlier.write
    secret = add_token(path, name, role, read, write)
    if role == READ and earlier is not None and earlier.role == ADMIN:
        print_note(f"{name} is no longer an admin; to keep that role, repeat this with --admin")
    _note_one_board(arguments.file)
    _note_commas("--read", arguments.read)
    _note_commas("--write", arguments.write)
    if arguments.json:
        print_json({**_token_document(name, role, read, write), "token": secret, "path": str(path)})
    else:
        permission = _permission(role, read, write)
        print_note(f"this token allows {name} to {permission}; it is not shown again ({path})")
        print_line(secret)
    if earlier is not None:
        _note_still_accepted(f"the old token {name}", is_told=removed is not None)
    return 0


def _remove_token(path: Path, name: str, removed: Path | None) -> None:
    """Delete a token, and say where it still works. Raises KeyProblem."""
    try:
        if earlier := _list_as_removed(path, name, removed):
            remove_token(path, name)
    except KeyProblem as error:
        raise KeyProblem(f"{error}. Still accepted: the token {name}") from error
    if earlier is None:
        raise KeyProblem(f"{path} has no token named {name}")
    print_note(f"the token of {name} was deleted from {path}")
    _note_still_accepted(f"the token {name}", is_told=removed is not None)


def _list_as_removed(path: Path, name: str, removed: Path | None) -> "Token | None":
    """Add a user's present token to the board's removed.txt, and return it. Raises KeyProblem.

    This comes first, so that an interruption cannot leave the token valid on the other boards.
    """
    earlier = find_token(path, name)
    if earlier is not None and removed is not None:
        append_removed(removed, earlier.sha256)
    return earlier


def _note_still_accepted(label: str, *, is_told: bool) -> None:
    """Say where a deleted token works. `is_told`: the daemon tells the other boards of it."""
    where = (
        "only on boards that have not heard from this board's daemon since"
        if is_told
        else "on boards with an older copy of this file, until you run `make boards` or copy it"
    )
    print_note(f"Still accepted: {label}, {where}")


def _note_one_board(file: str | None) -> None:
    if not file:
        print_note(
            "the new token works only on this board. For all boards, use --file "
            "with the file that raftpi_web_tokens names in the inventory, and run `make boards`. "
            "Or copy this file to the other boards"
        )


def _note_commas(option: str, prefixes: Sequence[str]) -> None:
    """Say that a comma separates nothing. It is no error, because names may contain commas."""
    for prefix in prefixes:
        if "," in prefix:
            print_note(
                f"{prefix!r} is one prefix, with its comma; for several, repeat the option: "
                f"{option} a/ {option} b/"
            )


def _removed_tokens(board: "Config") -> RemovedTokens:
    node = board.node
    return RemovedTokens(trusted=board.security.trusted, runtime=node.runtime, data=node.data)


def _list_tokens(path: Path, removed: Container[str], *, as_json: bool) -> None:
    tokens = read_tokens(path)
    if as_json:
        documents = [
            _token_document(one.name, one.role, one.read, one.write)
            | ({"removed": True} if one.sha256 in removed else {})
            for one in tokens
        ]
        print_json({"tokens": documents, "path": str(path)})
        return
    rows = [
        [one.name, "removed", "refused, because it is in the removed.txt of a board"]
        if one.sha256 in removed
        else [one.name, one.role, _permission(one.role, one.read, one.write)]
        for one in tokens
    ]
    for line in columns(rows):
        print_line(line)
    if not tokens:
        print_note(f"{path} has no tokens")


def _token_document(
    name: str, role: str, read: Sequence[str], write: Sequence[str]
) -> dict[str, object]:
    prefixes = {"read": read, "write": write} if role == LIMITED else {}
    return {"name": name, "role": role, **prefixes}


def _permission(role: str, read: Sequence[str], write: Sequence[str]) -> str:
    """Return what a token allows, to follow "may"."""
    if role != LIMITED:
        return "read and change everything" if role == ADMIN else "only read"
    parts = [
        f"{right} {', '.join(map(repr, prefixes))}"
        for right, prefixes in (("write", write), ("read", read))
        if prefixes
    ]
    return " and ".join(parts) or "see only the status"


def _configured(config: str) -> tuple[Path, "Config | None"]:
    """Return the token file of a board, and its configuration if its node has keys."""
    from raftpi.config.file import load_config

    loaded = load_config(config)
    path = loaded.web.tokens
    if path is None:
        raise ConfigurationError(
            f"{config} names no token file: add "
            'tokens = "/etc/raftpi/web-tokens.toml" to [web], or use --file FILE'
        )
    return path, None if loaded.security.keys is None else loaded
