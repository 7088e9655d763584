"""What "did you mean" suggests for an unknown command or option.

People type a suggestion without reading its help. So a question gets only a command that changes
nothing, and a name that merely looks similar is not suggested.
"""

from collections.abc import Collection, Sequence
from difflib import SequenceMatcher, get_close_matches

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
    "endpoint": "status",
    "monitor": "status --watch",
    "members": "member list",
    "nodes": "member list",
    "move-leader": "transfer",
    "leases": "locks",
    "clock": "doctor",
    "backups": "doctor",
    "service": "one-board --help",
    "job": "one-board --help",
    "start": "one-board start, or cluster start",
    "stop": "one-board stop, or cluster stop",
    "move": "one-board move",
    "kill": "cluster kill",
}
_OTHER_OPTIONS = {
    "-v": "--version",
    "-w": "--json",
    "--write-out": "--json",
    "--command-timeout": "--timeout",
    "--host": "--endpoints",
    "-http-addr": "--endpoints",
    "-recurse": "--prefix",
}
_QUESTIONS = (
    *("status", "state", "stat", "stats", "info", "health", "ping", "check", "is-active"),
    *("list", "ls", "ps", "top", "show", "get", "look", "describe", "inspect", "ttl"),
    *("who", "where", "leader", "running", "services", "jobs", "report", "timetolive"),
)
# What answers a question that follows these words. For all others it is `raftpi status`.
_ANSWERS = {
    "raftpi": "status",
    "raftpi cluster": "status",
    "raftpi member": "list",
    "raftpi upgrade": "status",
    "raftpi keys": "show, or raftpi list",
    "raftpi lease": "ttl or locks",
    "raftpi kv": "get or list",
    "raftpi elect": "locks",
    "raftpi session": "locks",
    "raftpi snapshot": "doctor",
}
# The word after these is a key, even if it looks like a question.
_WITH_A_KEY = ("put", "get", "delete", "list", "export")
_READING = ("member list", "locks", "doctor", "status --watch")
_SHORTEST_ABBREVIATION = 3


def meant_command(before: str, words: Sequence[str], known: Collection[str]) -> str | None:
    """Return what to type for the unknown `words[0]`. `before` is like "raftpi member"."""
    word = words[0].lower()
    if word in known:
        return word
    if word == "help":
        return "--help"
    if before == "raftpi" and word in _OTHER_COMMANDS:
        other = _OTHER_COMMANDS[word]
        is_question = len(words) > 1 and words[1].lower() in _QUESTIONS
        if is_question and other not in _WITH_A_KEY and other not in _READING:
            return _ANSWERS.get(f"{before} {word}", "status")
        return other
    for question in _QUESTIONS:
        if question in known and question.startswith(word):
            return question
    answer = _ANSWERS.get(before, "raftpi status")
    if _is_question(word, known):
        return answer
    if corrected := _corrected(word, list(known)):
        return corrected
    if _corrected(word, _QUESTIONS):
        return answer
    if before == "raftpi keys" and not word.isalpha():
        return "raftpi list"  # `KEYS pattern` of Redis
    return None


def meant_option(word: str, known: Collection[str]) -> str | None:
    """Return the option to type for this unknown one."""
    if word == "-w" and "--watch" in known:  # as in kubectl
        return "--watch"
    other = _OTHER_OPTIONS.get(word.lower())
    if other in known:
        return other
    options = {option.lstrip("-"): option for option in known}
    corrected = _corrected(word.strip("-").lower(), list(options))
    return None if corrected is None else options[corrected]


def _is_question(word: str, known: Collection[str]) -> bool:
    """Return whether a word is or begins a question, or asks about an action, like "moved"."""
    if any(question.startswith(word) for question in _QUESTIONS):
        return True
    return word.endswith(("s", "ed")) and word[:-1] in known


def _corrected(word: str, names: Sequence[str]) -> str | None:
    """Return the closest name that begins with the word, or differs from it in one letter."""
    for name in get_close_matches(word, names):
        if len(word) >= _SHORTEST_ABBREVIATION and name.startswith(word):
            return name
        blocks = SequenceMatcher(a=word, b=name).get_matching_blocks()
        common_count = sum(block.size for block in blocks)
        if max(len(word), len(name)) - common_count <= 1:
            return name
    return None
