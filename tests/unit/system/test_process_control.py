"""The system calls for processes, with real processes."""

import os
import select
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from raftpi.system import process_control


def test_the_id_of_a_thread_is_that_of_no_process():
    with ThreadPoolExecutor() as pool, pytest.raises(ProcessLookupError):
        process_control.open_process(pool.submit(threading.get_native_id).result())


def test_a_descriptor_reaches_its_process_until_that_has_ended() -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        descriptor = process_control.open_process(child.pid)
        try:
            assert not os.get_inheritable(descriptor)
            assert select.select([descriptor], [], [], 0)[0] == []
            process_control.send_signal(descriptor, signal.SIGTERM)
            assert child.wait() == -signal.SIGTERM
            assert select.select([descriptor], [], [], 0)[0] == [descriptor]
            with pytest.raises(ProcessLookupError):
                process_control.send_signal(descriptor, signal.SIGTERM)
        finally:
            os.close(descriptor)


def test_a_command_is_not_started_if_its_parent_has_ended() -> None:
    def output(parent: int) -> bytes:
        command = [sys.executable, "-IS", process_control.__file__, str(parent), "/bin/echo", "up"]
        return subprocess.run(command, capture_output=True, check=False).stdout

    assert (output(os.getpid()), output(os.getppid())) == (b"up\n", b"")
