"""The command behind `make boards` and `make boards-PLAYBOOK`."""

import shutil
import sys
from collections.abc import Sequence
from contextlib import ExitStack

from installer import paths, removals, request
from installer.apply import apply
from installer.playbooks import Ansible
from installer.session import Session
from installer.single_playbook import run_playbook
from raftpi.errors import KeyProblem, UsageError


def main(words: Sequence[str]) -> int:
    """Take boards as `[USER@]HOST`, and variables as `NAME=VALUE`. Return the exit code."""
    last_lines: list[str] = []
    try:
        return _run(request.parse(words), last_lines)
    except (UsageError, KeyProblem, OSError) as error:
        print(flush=True)
        print(error, file=sys.stderr)
        return 1
    except (KeyboardInterrupt, EOFError):
        print("\nInterrupted. Run the same command again to continue.", file=sys.stderr)
        return 130
    finally:
        for line in filter(None, last_lines):
            print(flush=True)
            print(line, file=sys.stderr)


def _run(wanted: request.Request, last_lines: list[str]) -> int:
    """Run the command. However it ends, add to `last_lines` which access is still to be removed."""
    if not shutil.which("ssh"):
        raise UsageError("ssh is missing. On Debian and Ubuntu: sudo apt install openssh-client")
    paths.LOG.unlink(missing_ok=True)
    with ExitStack() as stack:
        session = Session(wanted, Ansible(wanted.variables), stack)
        may_log_in = True
        try:
            if wanted.playbook:
                run_playbook(session)
                return 0
            return 0 if apply(session) else 1
        except (KeyboardInterrupt, EOFError):
            may_log_in = False
            raise
        finally:
            last_lines.append(removals.last_line(session.ansible, may_log_in=may_log_in))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
