"""Notices that this process is the child of a fork, and lets the modules begin anew.

Python's hooks do not run if a C program forks, as uWSGI does. So whatever a child must not take
over from its parent is only used after a call of `notice_fork`.
"""

import os
from collections.abc import Callable
from contextlib import AbstractContextManager

_hooks: list[Callable[[], None]] = []
# The last process in which the hooks have begun, and the last one in which they have ended.
_begun_in = os.getpid()
_ended_in = _begun_in
# By process id, because a child may inherit a mutex that is locked.
_mutexes: dict[int, AbstractContextManager[object]] = {}
# What a child process has inherited. Its threads exist only in the parent, and to use or delete it
# could disturb the parent: fork(2).
_inherited: list[object] = []


def after_fork(hook: Callable[[], None]) -> None:
    """Call `hook` once in each child process. It must not wait."""
    notice_fork()
    _hooks.append(hook)


def notice_fork() -> int:
    """Run the hooks if this is a new process. Return the id of the process."""
    process_id = os.getpid()
    if process_id != _ended_in:
        _run_hooks(process_id)
    return process_id


def keep_untouched(inherited: object) -> None:
    """Keep an object that belongs to the parent process, so that nothing deletes it."""
    _inherited.append(inherited)


def _run_hooks(process_id: int) -> None:
    """Run the hooks, or wait for the thread that does."""
    from _thread import RLock  # not above: the simulator uses this module, and never forks

    global _begun_in, _ended_in
    with _mutexes.setdefault(process_id, RLock()):
        if _begun_in == process_id:  # in another thread, or a hook has led here
            return
        _begun_in = process_id
        try:
            for hook in _hooks:
                hook()
        finally:
            _ended_in = process_id


if hasattr(os, "register_at_fork"):  # a browser has no processes
    os.register_at_fork(after_in_child=notice_fork)
