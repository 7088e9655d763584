"""The command behind `make boards` and `make boards-PLAYBOOK`."""

import shutil
import sys
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass

from installer import paths
from installer.facts.request import Request
from installer.playbooks import Ansible
from installer.prepare import command_line
from installer.record import removals, report
from installer.run import run
from installer.session import Session
from raftpi.errors import KeyProblem, UsageError


@dataclass
class Ending:
    """The texts that come last, also after an error."""

    left_to_do: str = ""
    still_accepted: str = ""


def main(words: Sequence[str]) -> int:
    """Take boards as `[USER@]HOST`, and variables as `NAME=VALUE`. Return the exit code."""
    ending = Ending()
    try:
        return _run(command_line.parse(words), ending)
    except (UsageError, KeyProblem, OSError) as error:
        print(flush=True)
        print(error, file=sys.stderr)
        return 1
    except (KeyboardInterrupt, EOFError):
        print("\nInterrupted. Run the same command again to continue.", file=sys.stderr)
        return 130
    finally:
        if ending.left_to_do:
            print(f"\n{ending.left_to_do}")
        if ending.still_accepted:
            print(flush=True)
            print(ending.still_accepted, file=sys.stderr)


def _run(request: Request, ending: Ending) -> int:
    """Run the command. However it ends, it fills in the `ending`."""
    if not shutil.which("ssh"):
        raise UsageError("ssh is missing. On Debian and Ubuntu: sudo apt install openssh-client")
    paths.LOG.unlink(missing_ok=True)
    with ExitStack() as stack:
        session = Session(request, Ansible(request.variables), stack)
        may_log_in = True
        try:
            return 0 if run(session) else 1
        except (KeyboardInterrupt, EOFError):
            may_log_in = False
            raise
        finally:
            # The next run finds the new key in the inventory, and so gives no advice.
            if session.advice:
                print(f"\n{session.advice}")
            removed = removals.outcome(session.ansible, may_log_in=may_log_in)
            ending.left_to_do = report.left_to_do(session, removed.people)
            ending.still_accepted = removed.last_line


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
