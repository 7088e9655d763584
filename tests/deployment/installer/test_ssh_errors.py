"""Each usual message of ssh gets its cause and remedy. The messages are those of OpenSSH 9.2."""

import pytest

from installer.facts.board import from_result, with_cluster
from installer.facts.request import Request
from installer.prepare import checks, login
from installer.session import Session
from raftpi.errors import UsageError
from tests.deployment.installer.boards import NOW_S, board, probe_result

DENIED = "anna@pi2.local: Permission denied (publickey,password)."
CLOSED = "Connection closed by 192.0.2.2 port 22"
TOO_MANY = (
    "Received disconnect from 192.0.2.2 port 22:2: Too many authentication failures\n"
    "Disconnected from 192.0.2.2 port 22"
)
# The message, a part of the answer, and whether the board counts as off.
CASES = [
    (TOO_MANY, "Host pi2.local\n            IdentityFile", False),
    (
        "Permissions 0644 for '/home/anna/my key' are too open.\n"
        f'Load key "/home/anna/my key": bad permissions\n{DENIED}',
        "chmod 600 '/home/anna/my key'",
        False,
    ),
    (f"no such identity: /k: No such file or directory\n{DENIED}", "key /k is missing", False),
    (
        'sign_and_send_pubkey: signing failed for ED25519 "anna" from agent: agent refused '
        f"operation\n{DENIED}",
        "Unlock the agent",
        False,
    ),
    ("Bad owner or permissions on /a/.ssh/config\n", "chmod 600 '/a/.ssh/config'", False),
    (
        "/a/.ssh/config: line 3: Bad configuration option: usekeychain\n"
        "/a/.ssh/config: terminating, 1 bad configuration options",
        "usekeychain.\n    Correct or delete it in /a/.ssh/config: line 3.",
        False,
    ),
    (
        "No ED25519 host key is known for pi2.local and you have requested strict checking.\n"
        "Host key verification failed.",
        "accept the key once with: ssh pi2.local true",
        False,
    ),
    (
        "REMOTE HOST IDENTIFICATION HAS CHANGED!\nHost key for pi2.local has changed and you have "
        "requested strict checking.\nHost key verification failed.",
        "ssh-keygen -R pi2.local",
        False,
    ),
    (
        "Unable to negotiate with 192.0.2.2 port 22: no matching host key type found. Their "
        "offer: ssh-ed25519",
        "no algorithm in common (no matching host key type found)",
        False,
    ),
    ("This account is currently not available.", "Write USER@pi2.local", False),
    (DENIED, "run: ssh-copy-id pi2.local", False),
    ("anna@pi2.local: Permission denied (publickey).", "accepts no password", False),
    (
        f"System is booting up. Unprivileged users are not permitted to log in yet.\n\n{CLOSED}",
        "still booting",
        True,
    ),
    (f"kex_exchange_identification: Connection closed by remote host\n{CLOSED}", "restart", True),
    (
        "Connection timed out during banner exchange\nConnection to 192.0.2.2 port 22 timed out",
        "overloaded",
        True,
    ),
    ("ssh: connect to host pi2.local port 22: Network is unreachable", "Connect this comp", True),
]


def failing(message):
    text = f"Failed to connect to the host via ssh: {message}".replace("\n", "\r\n")
    return from_result(probe_result("pi2.local") | {"login": {"msg": text}})


@pytest.mark.parametrize(("message", "answer", "is_silent"), CASES)
def test_a_message_gets_its_remedy(monkeypatch, message, answer, is_silent):
    monkeypatch.setattr(checks, "locked_keys", lambda _: [])
    monkeypatch.delenv("SUDO_USER", raising=False)
    (found,) = checks.login_problems([failing(message)])
    assert answer in found
    assert "Imager" not in found
    assert failing(message).is_silent == is_silent


def test_an_agent_with_many_keys_is_no_reason_to_write_a_card():
    boards = with_cluster([board("pi1.local", installed="yes", time_s=NOW_S), failing(TOO_MANY)])
    with pytest.raises(UsageError, match="IdentitiesOnly yes") as raised:
        login.wait_until_ready(Session(Request(), None, None), boards, allows_silent=True)
    assert "SD card" not in str(raised.value)
