"""The command behind `make boards` and `make boards-PLAYBOOK`."""

import shutil
import sys
from collections.abc import Sequence
from contextlib import ExitStack

from installer import paths, request
from installer.apply import apply
from installer.playbooks import Ansible
from installer.session import Session
from installer.single_playbook import run_playbook
from raftpi.errors import KeyProblem, UsageError


def main(words: Sequence[str]) -> int:
    """Take boards as `[USER@]HOST`, and variables as `NAME=VALUE`. Return the exit code."""
    try:
        return _run(request.parse(words))
    except (UsageError, KeyProblem, OSError) as error:
        print(flush=True)
        print(error, file=sys.stderr)
        return 1
    except (KeyboardInterrupt, EOFError):
        print("\nInterrupted. Run the same command again to go on.", file=sys.stderr)
        return 130


def _run(wanted: request.Request) -> int:
    if not shutil.which("ssh"):
        raise UsageError("ssh is missing. On Debian and Ubuntu: sudo apt install openssh-client")
    paths.LOG.unlink(missing_ok=True)
    with ExitStack() as stack:
        session = Session(wanted, Ansible(wanted.variables), stack)
        if wanted.playbook:
            run_playbook(session)
            return 0
        return 0 if apply(session) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
