import pytest

from installer import paths


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    """Return the directory that is both the owner's home and that of the inventory."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(paths, "PLAYBOOKS", tmp_path)
    monkeypatch.setattr(paths, "KNOWN_CLUSTER", tmp_path / paths.KNOWN_CLUSTER.name)
    for name in ("INVENTORY", "DRAFT", "KNOWN_ACCESS", "GRANTED_ACCESS", "LOG"):
        monkeypatch.setattr(paths, name, tmp_path / getattr(paths, name).name)
    return tmp_path
