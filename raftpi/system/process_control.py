"""Linux's system calls for processes: pidfd_open(2), pidfd_send_signal(2) and prctl(2).

They are made through ctypes, because some builds of Python lack `os.pidfd_open`, such as conda's.

As a script, with the arguments PARENT_PID COMMAND..., this file runs a command that the kernel
kills when the parent ends. So it imports only the standard library.
"""

import ctypes
import errno
import os
import signal
import sys

PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
# The same on x86 and ARM.
SYS_PIDFD_SEND_SIGNAL, SYS_PIDFD_OPEN = 424, 434
_LIBC = ctypes.CDLL(None, use_errno=True)


def open_process(pid: int) -> int:
    """Return a descriptor that is readable when the process has ended.

    Raises ProcessLookupError if no process has this id, and OSError.
    """
    try:
        return _system_call(SYS_PIDFD_OPEN, pid, 0)
    except OSError as error:
        # A stored id may be that of a thread now. Which error that gives depends on the kernel.
        if error.errno in (errno.ENOENT, errno.EINVAL):
            raise ProcessLookupError(errno.ESRCH, os.strerror(errno.ESRCH)) from error
        raise


def send_signal(descriptor: int, number: int) -> None:
    """Send a signal to the process of a pidfd, or of an open directory /proc/PID.

    Raises OSError.
    """
    _system_call(SYS_PIDFD_SEND_SIGNAL, descriptor, number, 0, 0)


def prctl(option: int, value: int) -> bool:
    """Set an option of this process, and return whether it is set. Only Linux has them."""
    arguments = map(ctypes.c_long, (option, value, 0, 0, 0))
    return sys.platform == "linux" and int(_LIBC.prctl(*arguments)) == 0


def _system_call(*arguments: int) -> int:
    result = int(_LIBC.syscall(*map(ctypes.c_long, arguments)))
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return result


if __name__ == "__main__":
    if not prctl(PR_SET_PDEATHSIG, signal.SIGKILL) or os.getppid() != int(sys.argv[1]):
        sys.exit("cannot tie this node to the life of pytest")
    os.execv(sys.argv[2], sys.argv[2:])
