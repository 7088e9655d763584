"""However the demo ends, all nodes are stopped and a temporary directory is removed."""

import os
import signal
import threading
from collections.abc import Callable
from pathlib import Path

import pytest

from raftpi import demo
from raftpi.demo import run as demo_run
from raftpi.demo.control import DemoSession
from raftpi.demo.run import run_session
from raftpi.errors import UsageError
from raftpi.local_cluster.processes import DaemonDied, PortInUse
from tests.support.fake_feeds import FakeSession


class FakeLocalCluster:
    """The part of LocalCluster that `run_session` uses."""

    created: "list[FakeLocalCluster]"

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.nodes = ()
        self.stopped = False

    @classmethod
    def open_or_create(
        cls, directory: Path, nodes: int, base_port: int | None, *, chaos: bool, web: bool
    ) -> "FakeLocalCluster":
        assert (chaos, web) == (True, False)
        if base_port == 1:
            raise PortInUse("port 1 is in use")
        cluster = cls(directory)
        cls.created.append(cluster)
        return cluster

    def stop_all(self, limit_s: float) -> None:
        # A second Ctrl-C must not prevent this.
        os.kill(os.getpid(), signal.SIGINT)
        self.stopped = True


Interface = Callable[[FakeSession], None]


@pytest.fixture
def run_demo_with(
    monkeypatch: pytest.MonkeyPatch,
) -> Callable[..., tuple[FakeLocalCluster, FakeSession]]:
    """Return a function that runs a session of fakes with `interface` as its interface."""
    FakeLocalCluster.created = []
    monkeypatch.setattr(demo_run, "LocalCluster", FakeLocalCluster)

    def run(
        interface: Interface, directory: Path | None = None
    ) -> tuple[FakeLocalCluster, FakeSession]:
        demo = FakeSession()

        def make_session(
            _cluster: object, _demo_cluster: object, ending: threading.Event
        ) -> DemoSession:
            demo.ending = ending
            demo.session._ending = ending
            return demo.session

        monkeypatch.setattr(demo_run, "_make_session", make_session)
        monkeypatch.setattr(demo_run, "_run_interface", lambda *_, screen: interface(demo))
        run_session(3, str(directory) if directory else None, None, screen=False)
        return FakeLocalCluster.created[0], demo

    return run


def test_a_temporary_directory_is_removed(
    run_demo_with: Callable[..., tuple[FakeLocalCluster, FakeSession]],
) -> None:
    seen = []
    cluster, demo = run_demo_with(lambda _stage: seen.append(FakeLocalCluster.created[0].directory))
    assert seen[0].name.startswith("raftpi-demo-")
    assert not cluster.directory.exists()
    assert cluster.stopped
    assert demo.store.closed
    assert demo.feeds.closed


def test_a_given_directory_is_kept(
    run_demo_with: Callable[..., tuple[FakeLocalCluster, FakeSession]], tmp_path: Path
) -> None:
    cluster, _ = run_demo_with(lambda _stage: None, tmp_path)
    assert cluster.directory == tmp_path
    assert tmp_path.exists()
    assert cluster.stopped


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_signal_ends_the_demo(
    run_demo_with: Callable[..., tuple[FakeLocalCluster, FakeSession]], number: signal.Signals
) -> None:
    before = signal.getsignal(number)

    def interface(demo: FakeSession) -> None:
        os.kill(os.getpid(), number)
        assert demo.ending.wait(5)

    cluster, _ = run_demo_with(interface)
    assert cluster.stopped
    assert signal.getsignal(number) is before


def test_the_nodes_are_stopped_after_an_error_of_the_interface(
    run_demo_with: Callable[..., tuple[FakeLocalCluster, FakeSession]],
) -> None:
    def interface(_stage: FakeSession) -> None:
        raise OSError("the terminal is gone")

    with pytest.raises(OSError, match="terminal"):
        run_demo_with(interface)
    assert FakeLocalCluster.created[0].stopped
    assert not FakeLocalCluster.created[0].directory.exists()


def test_the_nodes_are_stopped_although_the_interface_hangs(
    run_demo_with: Callable[..., tuple[FakeLocalCluster, FakeSession]],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    forced: list[int] = []
    has_ended = threading.Event()

    def end_process(code: int) -> None:
        forced.append(code)
        has_ended.set()

    monkeypatch.setattr(demo_run, "INTERFACE_LIMIT_S", 0.05)
    monkeypatch.setattr("os._exit", end_process)

    def interface(_stage: FakeSession) -> None:
        os.kill(os.getpid(), signal.SIGHUP)
        assert has_ended.wait(5)
        assert FakeLocalCluster.created[0].stopped
        assert not FakeLocalCluster.created[0].directory.exists()

    run_demo_with(interface)
    assert forced == [129]


def test_a_cluster_that_cannot_start_is_an_error(
    run_demo_with: Callable[..., tuple[FakeLocalCluster, FakeSession]],
) -> None:
    def interface(demo: FakeSession) -> None:
        demo.session.failure = DaemonDied("pi1", 13, [])

    with pytest.raises(DaemonDied):
        run_demo_with(interface)
    assert FakeLocalCluster.created[0].stopped


def test_if_a_port_is_in_use_the_directory_is_removed(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(demo_run, "LocalCluster", FakeLocalCluster)
    monkeypatch.setattr("tempfile.mkdtemp", lambda **_: str(_create(tmp_path / "home")))
    with pytest.raises(PortInUse):
        run_session(3, None, 1, screen=False)
    assert not (tmp_path / "home").exists()


def _create(path: Path) -> Path:
    path.mkdir()
    return path


def test_the_error_for_missing_packages_names_the_installation_command(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("importlib.util.find_spec", lambda _name: None)
    with pytest.raises(UsageError, match=r"gpiozero and Textual.*pip install -e '\.\[demo\]'"):
        demo.require_packages(screen=True)
    with pytest.raises(UsageError, match=r"needs gpiozero\."):
        demo.require_packages(screen=False)


def test_packages_are_checked_first(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("importlib.util.find_spec", lambda _name: None)
    monkeypatch.setattr(demo_run, "run_session", lambda *_a, **_k: pytest.fail("it started"))
    with pytest.raises(UsageError):
        demo.run_demo(3, None, None, web=False)


def test_the_screen_needs_a_real_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    class Tty:
        def isatty(self) -> bool:
            return True

    for name in ("stdin", "stdout", "stderr"):
        monkeypatch.setattr(f"sys.{name}", Tty())
    monkeypatch.setenv("TERM", "xterm-256color")
    assert demo.on_a_terminal()
    monkeypatch.setenv("TERM", "dumb")
    assert not demo.on_a_terminal()
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr("sys.stdin", None)
    assert not demo.on_a_terminal()
    monkeypatch.setattr("sys.stdin", Tty())
    with Path(os.devnull).open("w") as log:
        monkeypatch.setattr("sys.stderr", log)
        assert not demo.on_a_terminal()
