"""Writes /etc/raftpi of a pod, from the Secret with the keys and from the present members."""

from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from raftpi.errors import KeyProblem
from raftpi.formats.toml_file import TOML_ENCODING, format_table
from raftpi.kubernetes import names as fixed
from raftpi.kubernetes.decisions import Settings
from raftpi.kubernetes.names import Names, Paths
from raftpi.system.durable_file import replace_file
from raftpi.transport.keys import Trust, format_trust, key_in, parse_trust


def config_text(names: Names, paths: Paths, node_id: int, settings: Settings) -> str:
    """Return raftpi.toml. The user's settings are in the environment."""
    parts = [
        "# Written by `raftpi kubernetes node`. Change the values of the Helm chart instead.\n",
        format_table("[node]", id=node_id, data=paths.data, runtime=paths.runtime),
        format_table("[cluster]", initial_state=settings.initial_state),
        format_table("[security]", keys=paths.etc, trusted=paths.etc / fixed.TRUSTED),
        format_table("[web]", tokens=paths.etc / fixed.WEB_TOKENS),
    ]
    parts += [
        format_table(
            "[[member]]",
            id=one,
            name=names.pod(one),
            peer=names.endpoint(one, fixed.PEER_PORT),
            client=names.endpoint(one, fixed.CLIENT_PORT),
            status=names.endpoint(one, fixed.STATUS_PORT),
            web=names.web(one),
        )
        for one in settings.node_ids
    ]
    return "\n".join(parts)


class Files:
    """The files of one node. They are copies, because a group can read those of a Secret.

    `public_key` is that of the node in the files, or "" before they are written.
    """

    def __init__(self, names: Names, paths: Paths, node_id: int) -> None:
        self.public_key = ""
        self._names, self._paths, self._node_id = names, paths, node_id
        self._written: tuple[Settings, dict[str, bytes]] | None = None

    def update(self, settings: Settings) -> bool:
        """Write the files if they have changed, and return whether they have.

        Each is replaced atomically, and raftpi.toml last. Raises KeyProblem and OSError.
        """
        secret = self._read_secret()
        if (settings, secret) == self._written:
            return False
        source = str(self._paths.secret / fixed.TRUSTED)
        trust = parse_trust(secret[fixed.TRUSTED].decode(TOML_ENCODING, "replace"), source)
        public_key = self._trusted_key(secret["node.key"], trust)
        nodes = tuple(node for node in trust.nodes if node.id in settings.node_ids)
        text = config_text(self._names, self._paths, self._node_id, settings)
        contents = {
            **secret,
            fixed.TRUSTED: format_trust(replace(trust, nodes=nodes)).encode(),
            self._paths.config.name: text.encode(),
        }
        if fixed.RIGHTS not in secret:
            (self._paths.etc / fixed.RIGHTS).unlink(missing_ok=True)
        for name, data in contents.items():
            replace_file(self._paths.etc / name, data, mode=0o600)
        self._written, self.public_key = (settings, secret), public_key
        return True

    def _trusted_key(self, data: bytes, trust: Trust) -> str:
        """Return the public key of node.key. Raises KeyProblem if no daemon would start with it."""
        entry = fixed.node_key_entry(self._node_id)
        with suppress(KeyProblem):
            public_key = key_in(data, Path(entry)).public
            if public_key in trust.node_keys(self._node_id):
                return public_key
        raise KeyProblem(
            f"the Secret with the keys is not used: {entry} is not a key that its {fixed.TRUSTED} "
            f"lists for {self._names.pod(self._node_id)}"
        )

    def _read_secret(self) -> dict[str, bytes]:
        """Return the content of the Secret, by the names of the copies."""
        entries = {
            "node.key": fixed.node_key_entry(self._node_id),
            fixed.CLIENT_KEY: fixed.ADMIN_KEY,
            fixed.TRUSTED: fixed.TRUSTED,
        }
        # An entry that was deleted grants nothing.
        contents = {fixed.WEB_TOKENS: b""}
        for name in (fixed.RIGHTS, fixed.WEB_TOKENS):
            with suppress(FileNotFoundError):
                contents[name] = (self._paths.secret / name).read_bytes()
        for name, entry in entries.items():
            try:
                contents[name] = (self._paths.secret / entry).read_bytes()
            except FileNotFoundError:
                raise KeyProblem(f"the Secret with the keys has no entry {entry}") from None
        return contents
