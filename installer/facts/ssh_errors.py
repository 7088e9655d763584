"""The cause and the remedy for the usual messages of OpenSSH, which has no translations."""

import re
from typing import NamedTuple


class Cause(NamedTuple):
    """`wrong` and `remedy` may have the fields `host` and `target`, and groups of `pattern`.

    With `is_silent`, the board counts as off, so that the others get what they can get without it.
    """

    pattern: str
    wrong: str
    remedy: str
    is_silent: bool = False


# The first match counts. ssh ends many of these with "Permission denied" or "Connection closed".
CAUSES = (
    Cause(
        "Too many authentication failures",
        "ssh has offered so many keys that the board has ended the login.",
        "Name the right key in ~/.ssh/config, with these lines:\n"
        "        Host {host}\n"
        "            IdentityFile ~/.ssh/YOUR_KEY\n"
        "            IdentitiesOnly yes",
    ),
    Cause(
        r"(?s)Permissions \d+ for '(?P<path>[^']+)' are too open.*Permission denied",
        "ssh ignores your key, because others can read it.",
        "Run: chmod 600 '{path}'",
    ),
    Cause(
        r"(?s)no such identity: (?P<path>[^\r\n]+): No such file.*Permission denied",
        "your SSH key {path} is missing.",
        "Correct ansible_ssh_private_key_file in the inventory, or IdentityFile in ~/.ssh/config.",
    ),
    Cause(
        "(?s)agent refused operation.*Permission denied",
        "your ssh-agent has refused to use the key.",
        "Unlock the agent, or confirm its question. Try it with: ssh {target} true",
    ),
    Cause(
        r"Bad owner or permissions on (?P<path>[^\r\n]+)",
        "ssh does not start, because others can change {path}.",
        "Make sure that this file belongs to you, and run: chmod 600 '{path}'",
    ),
    Cause(
        r"(?P<place>\S+ line \d+): Bad configuration option: (?P<option>\S+)",
        "ssh does not start, because it does not know the option {option}.",
        "Correct or delete it in {place}.",
    ),
    Cause(
        "host key is known for .* and you have requested strict checking",
        "ssh does not know its host key, and your settings forbid it to accept a new key.",
        "Check and accept the key once with: ssh {target} true",
    ),
    Cause(
        r"Unable to negotiate with .*: (?P<reason>no matching [\w ]+ found)",
        "ssh and the board have no algorithm in common ({reason}).",
        "Check that this is your board, and that ~/.ssh/config does not limit the algorithms.",
    ),
    Cause(
        "This account is currently not available",
        "this user may not log in.",
        "Write USER@{host} (in an inventory: ansible_user), with the user that you have created.",
    ),
    Cause(
        "System is booting up",
        "it is still booting.",
        "Wait a minute. The first boot takes some minutes.",
        is_silent=True,
    ),
    Cause(
        "kex_exchange_identification|Connection (closed|reset) by|during banner exchange",
        "it accepts the connection, but SSH does not answer.",
        "The board may be booting or overloaded, or block this computer after failed logins. "
        "Wait some minutes. If it stays so, restart the board.",
        is_silent=True,
    ),
    Cause(
        "Network is unreachable",
        "this computer has no route to it (Network is unreachable).",
        "Connect this computer to the network of the boards, and check the address.",
        is_silent=True,
    ),
)


def find(message: str, *, host: str, target: str) -> Cause | None:
    """Return the cause of this message, with its fields filled in, or None if it is not listed."""
    for cause in CAUSES:
        if match := re.search(cause.pattern, message):
            fields = {"host": host, "target": target, **match.groupdict()}
            wrong, remedy = cause.wrong.format_map(fields), cause.remedy.format_map(fields)
            return cause._replace(wrong=wrong, remedy=remedy)
    return None
