"""Keep a copy of each Wi-Fi profile, and at a boot put it back into a file that has become empty.

Owners report that NetworkManager of Raspberry Pi OS rewrites /etc/netplan at each start. netplan
1.1.2 truncates the file and does not sync it (netplan_netdef_write_yaml in src/netplan.c), so a
power cut can leave it empty.

raftpi-wifi-copy.service runs this at each boot and after each change of a profile. It imports
nothing of raftpi, so that it works with every release. It never prints the content of a file.
"""

import os
import re
import subprocess
from pathlib import Path

# The uninstallation of every release deletes /opt/raftpi, and survey.py reads no file below this.
COPIES = "opt/raftpi/wifi-copy"
# The files that netplan and NetworkManager read in each of the three directories below.
PATTERNS = ("netplan/[!.]*.yaml", "NetworkManager/system-connections/[!.]*[!~]")
SETTINGS = "etc"
OTHER_SETTINGS = ("run", "usr/lib")
# What each Wi-Fi profile must have: a key in netplan's YAML, or a section in a keyfile.
WIFI = re.compile(rb"""(?m)^[^#\n]*\baccess-points["']?\s*:|^\s*\[(wifi|802-11-wireless)\]""")


def read_files(directory: Path) -> dict[Path, bytes]:
    """Return the content of the network settings in a directory, by relative path."""
    contents = {}
    for pattern in PATTERNS:
        for path in sorted(directory.glob(pattern)):
            try:
                contents[path.relative_to(directory)] = path.read_bytes()
            except (FileNotFoundError, IsADirectoryError):
                continue
    return contents


def read_profiles(directory: Path) -> dict[Path, bytes]:
    """Return those results of `read_files` that have a Wi-Fi profile."""
    return {name: text for name, text in read_files(directory).items() if WIFI.search(text)}


def sync_directory(directory: Path) -> None:
    """Write the entries of a directory to the disk."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def write(path: Path, content: bytes) -> None:
    """Replace a file. After a power cut it has either its old or its new content."""
    make_directory(path.parent)
    partial = path.with_name(f".{path.name}.part")
    partial.touch(mode=0o600)
    with partial.open("wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    partial.replace(path)
    sync_directory(path.parent)


def make_directory(directory: Path) -> None:
    """Create a directory and its parents, for this user only, and sync them."""
    if not directory.exists():
        make_directory(directory.parent)
        directory.mkdir(mode=0o700)
        sync_directory(directory.parent)


def delete(path: Path) -> None:
    """Delete a file, so that no power cut brings it back."""
    path.unlink()
    sync_directory(path.parent)


def restore(root: Path) -> bool:
    """Fill empty files from their copies, if no Wi-Fi profile is left. Return whether it did."""
    if any(read_profiles(root / directory) for directory in (SETTINGS, *OTHER_SETTINGS)):
        return False
    has_restored = False
    for name, content in read_profiles(root / COPIES).items():
        path = root / SETTINGS / name
        if path.is_file() and not path.is_symlink() and path.stat().st_size == 0:
            write(path, content)
            print(f"{path} was empty, and was restored from its copy")
            has_restored = True
    return has_restored


def delete_unused_copies(root: Path) -> None:
    """Delete the copies of profiles that no longer exist, so that no later boot restores them."""
    for name in read_files(root / COPIES).keys() - read_profiles(root / SETTINGS).keys():
        delete(root / COPIES / name)


def update_copies(root: Path) -> bool:
    """Let the copies follow the files that have content. Return whether a copy has changed.

    The copy of an empty or missing file stays, because NetworkManager may be rewriting that file.
    """
    copies = read_files(root / COPIES)
    has_changed = False
    for name, content in read_files(root / SETTINGS).items():
        if not content or content == copies.get(name):
            continue
        if WIFI.search(content):
            write(root / COPIES / name, content)
            has_changed = True
        elif name in copies:
            delete(root / COPIES / name)
            has_changed = True
    return has_changed


def is_booting() -> bool:
    """Return whether the boot is before basic.target, so before NetworkManager and any login."""
    command = ["systemctl", "is-system-running"]
    state = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False).stdout
    return state.strip() == "initializing"


def main(root: Path) -> None:
    """Restore profiles if the board is booting, and update the copies. Raises OSError."""
    if is_booting():
        if restore(root):
            # netplan's generator has run before all units, with the empty file. This repeats it.
            subprocess.run(["systemctl", "daemon-reload"], check=True)
        delete_unused_copies(root)
    # systemd does not start the service again for a change that comes while it runs.
    while update_copies(root):
        pass


if __name__ == "__main__":
    main(Path("/"))
