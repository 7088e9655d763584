"""Fixtures that run the command, with a fake client instead of a cluster."""

from collections.abc import Callable

import pytest

from raftpi.cli.main import main
from raftpi.recovery import presence
from tests.support.fake_caller import FakeCaller
from tests.support.fake_client import FakeClient

Run = Callable[..., tuple[int, str, str]]


@pytest.fixture
def client(monkeypatch: pytest.MonkeyPatch) -> FakeClient:
    fake = FakeClient()
    fake._pool = FakeCaller(fake)
    monkeypatch.setattr("raftpi.cli.connection.open_client", fake.open)
    # The endpoints below are not ours: nothing may connect to them.
    monkeypatch.setattr("raftpi.cli.wrong_port.explain", lambda problem, endpoints: problem)
    monkeypatch.setenv("RAFTPI_ENDPOINTS", "127.0.0.1:7201,127.0.0.1:7202")
    return fake


@pytest.fixture(autouse=True)
def _other_boards_are_off(monkeypatch: pytest.MonkeyPatch) -> None:
    """The ports in these tests are not ours. tests/unit/recovery/test_guards.py has real ones."""
    monkeypatch.setattr(presence, "_probe", lambda _: presence.Probe(presence.Presence.OFF))


@pytest.fixture
def run(capsys: pytest.CaptureFixture[str]) -> Run:
    """Run the command and return its exit code, standard output and standard error."""

    def call(*words: str) -> tuple[int, str, str]:
        capsys.readouterr()
        code = main(words)
        printed = capsys.readouterr()
        return code, printed.out, printed.err

    return call
