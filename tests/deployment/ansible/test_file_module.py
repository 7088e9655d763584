"""The module raftpi_file writes exactly its text, and reports only real changes."""

import json

import pytest

from tests.deployment.ansible.paths import ROLE

pytestmark = [pytest.mark.slow, pytest.mark.limit_s(600)]


def test_a_file_is_created_kept_and_corrected(ansible, tmp_path):
    path, arguments = tmp_path / "new/file", tmp_path / "arguments.json"

    def run(content, **more):
        given = {"dest": str(path), "content": content, **more}
        arguments.write_text(json.dumps({"ANSIBLE_MODULE_ARGS": given}))
        return json.loads(ansible("python", ROLE / "library/raftpi_file.py", arguments).stdout)

    assert run("ä\n", _ansible_check_mode=True)["changed"]
    assert not path.parent.exists()
    assert [run("ä\n")["changed"] for _ in range(2)] == [True, False]
    assert run("b", _ansible_check_mode=True)["diff"]["before"] == "ä\n"
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == ("ä\n".encode(), 0o644)
    assert run("ä\n", mode="0755")["changed"]
    assert run("b", mode="0755")["changed"]
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == (b"b", 0o755)
    assert list(path.parent.iterdir()) == [path]
    assert "cannot write" in run("b", dest=str(tmp_path))["msg"]


def test_a_rename_and_a_deletion_are_synced_afterwards(ansible, tmp_path):
    path = tmp_path / "new/file"
    arguments = tmp_path / "arguments.json"
    with_trace = f"""
import os, runpy, sys
def trace(descriptor):
    print(os.readlink(f"/proc/self/fd/{{descriptor}}"), os.path.exists("{path}"), file=sys.stderr)
os.fsync = trace
runpy.run_path("{ROLE}/library/raftpi_file.py", run_name="__main__")
"""

    def synced(**given):
        arguments.write_text(json.dumps({"ANSIBLE_MODULE_ARGS": {"dest": str(path), **given}}))
        return ansible("python", "-c", with_trace, arguments).stderr.splitlines()

    expected = [f"{path.parent}/.file.part False", f"{path.parent} True", f"{tmp_path} True"]
    assert synced(content="a")[:3] == expected
    assert synced(absent=True)[0] == f"{path.parent} False"
