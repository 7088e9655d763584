import pytest

from installer import paths
from installer.prepare import contact
from tests.deployment.installer.boards import NOW_S


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    """Return the directory that is both the owner's home and that of the inventory."""
    monkeypatch.setattr("time.time", lambda: NOW_S)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(paths, "PLAYBOOKS", tmp_path)
    for name, path in vars(paths).items():
        if name.isupper() and path.parent == paths.INSTALLER.with_name("ansible"):
            monkeypatch.setattr(paths, name, tmp_path / path.name)
    # The boards of these tests have names that may exist in a real network.
    monkeypatch.setattr(contact, "running", lambda _: set())
    return tmp_path
