"""Descriptors that refer to a process, also in a Python that was built without them, like conda's.

Source: pidfd_open(2) and pidfd_send_signal(2).
"""

import errno
import os
import signal

# The same on x86 and ARM.
SYS_PIDFD_SEND_SIGNAL, SYS_PIDFD_OPEN = 424, 434


def open_process(pid: int) -> int:
    """Return a descriptor that is readable when the process has ended.

    Raises ProcessLookupError if no process has this id, and OSError.
    """
    try:
        if hasattr(os, "pidfd_open"):
            return os.pidfd_open(pid)
        return _system_call(SYS_PIDFD_OPEN, pid, 0)
    except OSError as error:
        # A stored id may be that of a thread now. Which error that gives depends on the kernel.
        if error.errno in (errno.ENOENT, errno.EINVAL):
            raise ProcessLookupError(errno.ESRCH, os.strerror(errno.ESRCH)) from error
        raise


def send_signal(descriptor: int, number: int) -> None:
    """Send a signal to the process of this descriptor. Raises OSError."""
    if hasattr(signal, "pidfd_send_signal"):
        signal.pidfd_send_signal(descriptor, number)
    else:
        _system_call(SYS_PIDFD_SEND_SIGNAL, descriptor, number, 0, 0)


def _system_call(*arguments: int) -> int:
    import ctypes

    result = int(ctypes.CDLL(None, use_errno=True).syscall(*map(ctypes.c_long, arguments)))
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return result
