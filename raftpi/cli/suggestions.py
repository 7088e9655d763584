"""What "did you mean" suggests for an unknown command or option."""

from collections.abc import Collection

from raftpi.system.wording import closest_name

# What users of etcdctl, consul, redis-cli and others may type, and the same in raftpi.
_OTHER_COMMANDS = {
    "set": "put",
    "exists": "get",
    "has": "get",
    "cat": "get",
    "read": "get",
    "rm": "delete",
    "ls": "list",
    "scan": "list",
    "snapshot": "backup --help, or restore --help",
    "dump": "export",
    "load": "import",
    "kv": "put, get, delete or list",
    "transaction": "txn",
    "lease": "put --help",
    "elect": "lock --help",
    "session": "lock --help",
    "keys *": "raftpi list",
    "endpoint": "status",
    "health": "status",
    "info": "status",
    "ping": "status",
    "monitor": "status --watch",
    "members": "member list",
    "nodes": "member list",
    "move-leader": "transfer",
    "leases": "locks",
    "clock": "doctor",
    "backups": "doctor",
    "service": "one-board --help",
    "job": "one-board --help",
    "services": "status",
    "jobs": "status",
    "start": "one-board start, or cluster start",
    "stop": "one-board stop, or cluster stop",
    "move": "one-board move",
    "kill": "cluster kill",
}
# After any command. By their spelling alone, some would lead to `start`.
_STATUS_WORDS = ("stat", "state", "stats", "status")
_OTHER_OPTIONS = {
    "-v": "--version",
    "-w": "--json",
    "--write-out": "--json",
    "--command-timeout": "--timeout",
    "--host": "--endpoints",
    "-http-addr": "--endpoints",
    "-recurse": "--prefix",
}


def meant_command(before: str, word: str, known: Collection[str]) -> str | None:
    """Return what to type for an unknown word. `before` is like "raftpi member"."""
    if word.lower() == "help":
        return "--help"
    typed = f"{before} {word.lower()}".removeprefix("raftpi ")
    if typed in _OTHER_COMMANDS:
        return _OTHER_COMMANDS[typed]
    if word.lower() in _STATUS_WORDS:
        return "status" if "status" in known else "raftpi status"
    # Whoever types `stopped` or `stopping` asks a question, and must not be told to stop.
    return None if word.lower().endswith(("ed", "ing")) else closest_name(word, known)


def meant_option(word: str, known: Collection[str]) -> str | None:
    """Return the option to type for this unknown one."""
    if word == "-w" and "--watch" in known:  # as in kubectl
        return "--watch"
    other = _OTHER_OPTIONS.get(word.lower())
    if other in known:
        return other
    options = {option.lstrip("-"): option for option in known}
    closest = closest_name(word.strip("-"), options)
    return None if closest is None else options[closest]
