"""Copy the repository, build the wheel from the copy, and read the wheel."""

import os
import shutil
import subprocess
import sys
import zipfile
from collections.abc import Mapping
from pathlib import Path

ROOT = Path(__file__).parents[3]


def copy_tree(to: Path) -> Path:
    """Copy all files that are tracked or not ignored, with their current content."""
    listed = subprocess.run(
        ["git", "ls-files", "--cached", "--others", "--exclude-standard", "-z"],
        cwd=ROOT,
        check=True,
        capture_output=True,
    )
    for name in sorted(set(os.fsdecode(listed.stdout).split("\0")) - {""}):
        if (ROOT / name).is_file():  # git also lists deleted files
            (to / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, to / name)
    return to


def pip(*arguments: str | Path, python: str | Path = sys.executable) -> None:
    """Run pip. Raises AssertionError with its output if it fails."""
    run([python, "-m", "pip", "--disable-pip-version-check", *arguments])


def run(command: list[str | Path], **settings: object) -> str:
    """Run a command and return its output. Raises AssertionError with the output if it fails."""
    # The working tree must not hide what was installed.
    environment = dict(settings.pop("env", os.environ))
    environment.pop("PYTHONPATH", None)
    done = subprocess.run(  # type: ignore[call-overload]  # arguments of subprocess.run
        command,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
        env=environment,
        **settings,
    )
    assert done.returncode == 0, f"{command} ended with {done.returncode}:\n{done.stdout}"
    return str(done.stdout)


def build(source: Path, to: Path) -> Path:
    """Build the wheel of a directory or a source distribution, and return its path."""
    pip("wheel", "--no-deps", "--wheel-dir", to, source)
    (wheel,) = to.glob("*.whl")
    return wheel


def files_of(wheel: Path) -> dict[str, bytes]:
    """Return the content of every file in the wheel, by path."""
    with zipfile.ZipFile(wheel) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def write_wheel(files: Mapping[str, bytes], path: Path) -> Path:
    """Write a wheel with these files, by path, and return where it is."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return path


def changed_wheel(wheel: Path, to: Path, changes: Mapping[str, tuple[str, str]]) -> Path:
    """Write a copy of a wheel to a directory, with one text replaced in each of these files."""
    files = files_of(wheel)
    for name, (old, new) in changes.items():
        text = files[name].decode()
        assert text.count(old) == 1, f"{name} must have {old!r} once"
        files[name] = text.replace(old, new).encode()
    return write_wheel(files, to / wheel.name)
