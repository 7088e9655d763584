"""What probe.yml has found out about a board."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from installer.facts import ssh_errors

APT_LOCK = re.compile(r"^/var/(lib|cache)/(apt|dpkg)/", re.MULTILINE)


@dataclass(frozen=True, kw_only=True)
class Board:
    """A host of the inventory. `name` is its key there, and `member_name` its name in the cluster.

    This computer reaches it at `host`, and the other boards at `address`. `user` and `key_file` are
    "" if ssh chooses them. `facts` are those of probe.sh; there are none after a `login_error`.
    """

    name: str
    host: str
    address: str
    facts: Mapping[str, str]
    aliases: tuple[str, ...] = ()  # its raftpi_id and raftpi_name
    user: str = ""
    key_file: str = ""
    login_error: str = ""
    sudo_error: str = ""
    needs_sudo_password: bool = False
    is_busy: bool = False
    is_of_cluster: bool = False  # it is listed with boards that have raftpi

    @property
    def id(self) -> int:
        """Its raftpi_id, or 0 if the inventory has none for it."""
        return int(self.aliases[0]) if self.aliases and self.aliases[0].isdecimal() else 0

    @property
    def member_name(self) -> str:
        """Its name in the cluster."""
        return "".join(self.aliases[1:]) or self.name

    @property
    def target(self) -> str:
        """The argument for ssh."""
        return f"{self.user}@{self.host}" if self.user else self.host

    @property
    def refuses_key(self) -> bool:
        return "Permission denied" in self.login_error

    @property
    def has_new_host_key(self) -> bool:
        return "IDENTIFICATION HAS CHANGED" in self.login_error

    @property
    def login_cause(self) -> ssh_errors.Cause | None:
        return ssh_errors.find(self.login_error, host=self.host, target=self.target)

    @property
    def is_silent(self) -> bool:
        if cause := self.login_cause:
            return cause.is_silent
        return bool(self.login_error) and not self.refuses_key and not self.has_new_host_key

    @property
    def is_name_unknown(self) -> bool:
        return "Could not resolve hostname" in self.login_error

    @property
    def is_usable(self) -> bool:
        """Whether playbooks can run on it."""
        return not self.sudo_error and bool(self.facts.get("python"))

    @property
    def is_installed(self) -> bool:
        return "installed" in self.facts

    @property
    def is_complete(self) -> bool:
        """Whether a restore finds nothing to install on it."""
        return self.is_installed and "incomplete" not in self.facts


def from_result(result: Mapping[str, Any], *, has_password: bool = False) -> Board:
    """Return the board of one entry in the report of probe.yml.

    OpenSSH has no translations, but sudo has. So only its exit code says that it needs a password.
    """
    login, sudo = result["login"], result["sudo"]
    login_error = _error(login)
    output = "" if login_error else login["stdout"]
    facts = dict(re.findall(r"^(\w+)=([^\r\n]*)", output, re.MULTILINE))
    if not login_error and not re.fullmatch(r"\w[\w.@-]*", facts.get("user", "")):
        # It becomes an argument of ssh.
        login_error, facts = f"it reports the user name {facts.get('user')!a}", {}
    return Board(
        name=result["name"],
        aliases=tuple(result["aliases"]),
        host=result["host"],
        address=result["address"],
        user=result["user"],
        key_file=result["key_file"],
        facts=facts,
        login_error=login_error,
        sudo_error="" if login_error else _error(sudo),
        needs_sudo_password="sudo" in facts and bool(_error(sudo)) and not has_password,
        is_busy="first_boot" in facts or bool(APT_LOCK.search(sudo.get("stdout", ""))),
    )


def with_cluster(boards: Sequence[Board]) -> list[Board]:
    """Return the boards with `is_of_cluster`. One without an id beside others with one is new."""
    if not any(one.is_installed for one in boards):
        return list(boards)
    has_ids = any(one.id for one in boards)
    return [replace(one, is_of_cluster=bool(one.id) or not has_ids) for one in boards]


def _error(task: Mapping[str, Any]) -> str:
    if task.get("rc") == 0:
        return ""
    return str(task.get("stdout", "").strip() or task.get("msg", "").strip() or "no answer")
