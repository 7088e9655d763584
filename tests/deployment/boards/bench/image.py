"""The root file system that all boards share: Debian trixie, built by mmdebstrap."""

import hashlib
import shutil
import tempfile
from pathlib import Path

from tests.deployment.boards.bench import layout
from tests.deployment.boards.bench.shell import CommandFailed, attempt, run

SUITE = "trixie"
# What a board needs to boot and for Ansible, and all dependencies of raftpi: the boards have no
# internet access, so the playbook cannot install packages.
PACKAGES = (
    "systemd",
    "systemd-sysv",
    "dbus",
    "openssh-server",
    "iproute2",
    "sudo",
    "python3",
    "python3-apt",
    "python3-zmq",
    "python3-msgpack",
    "python3-systemd",
    "python3-gpiozero",
    "python3-starlette",
    "python3-uvicorn",
    "python3-prometheus-client",
    # What Raspberry Pi OS Lite has and raftpi may notice: stages 0 to 2 of RPi-Distro/pi-gen,
    # with recommended packages.
    "avahi-daemon",
    "libnss-mdns",
    "network-manager",
    "netplan.io",
    "dnsmasq-base",
    "netbase",
    "linux-sysctl-defaults",
    "libpam-systemd",
    "polkitd",
    "procps",
    "ca-certificates",
    "curl",
    "make",
    "python3-venv",
    # For `raftpi discover`, and for the laptop, which has the same image.
    "avahi-utils",
    "git",
)
# These are only downloaded, into a repository from which an owner's tasks can install them.
REPOSITORY = "/srv/debs"
DOWNLOAD = f"""\
mkdir -p "$1{REPOSITORY}/partial" && cd "$1{REPOSITORY}" &&
APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get -qq -o Dir::Cache::Archives="$PWD" --download-only \
    --reinstall install mosquitto mosquitto-clients unbound dns-root-data bind9-dnsutils \
    dnsmasq busybox python3-paho-mqtt python3-zmq python3-msgpack python3-systemd &&
for file in *.deb; do
    dpkg-deb --field $file
    printf 'Filename: ./%s\\nSize: %s\\n' $file $(stat -c %s $file)
    printf 'SHA256: %.64s\\n\\n' "$(sha256sum $file)"
done > Packages"""
EXCLUDED_PATHS = (
    "/usr/share/man/*",
    "/usr/share/doc/*",
    "/usr/share/info/*",
    "/usr/share/locale/*",
)
# A test that needs these starts them.
NETWORK_UNITS = (
    "NetworkManager.service",
    "NetworkManager-wait-online.service",
)
# Also timers, and units that wait for a network manager or need a console.
MASKED_UNITS = (
    *NETWORK_UNITS,
    "apt-daily.timer",
    "apt-daily-upgrade.timer",
    "dpkg-db-backup.timer",
    "e2scrub_all.timer",
    "fstrim.timer",
    "console-getty.service",
    "systemd-firstboot.service",
    "systemd-networkd.service",
    "systemd-networkd-wait-online.service",
    "systemd-resolved.service",
    "systemd-timesyncd.service",
)
# Raspberry Pi OS has this group. The user of the LED service is a member.
GROUPS = ("gpio",)
# Increase this when `_set_up` changes, so that the image is built again.
SETUP_VERSION = 3
# sync(2) would write all file systems of this machine, so boards may not call it. With these files,
# the command and Python's function write the board's own card.
OWN_SYNC = {
    "usr/local/bin/sync": '#!/bin/sh\n[ $# = 0 ] && set -- -f /\nexec /usr/bin/sync "$@"\n',
    "usr/lib/python3/dist-packages/own_sync.pth": (
        'import os; os.sync = lambda run=os.system: run("/usr/bin/sync -f /")\n'
    ),
}

BUILD_LIMIT_S = 900


def root() -> Path:
    """Return the directory of the image. Boards write into overlays above it, never into it."""
    return layout.home() / "image"


def ensure() -> Path:
    """Build the image, unless it is up to date, and return its directory. Raises CommandFailed.

    This takes about half a minute with a nearby mirror.
    """
    layout.home().mkdir(mode=0o755, parents=True, exist_ok=True)
    _ensure_key()
    stamp = layout.home() / "image.recipe"
    recipe = _recipe()
    if root().is_dir() and stamp.is_file() and stamp.read_text() == recipe:
        return root()
    stamp.unlink(missing_ok=True)
    if root().exists():
        shutil.rmtree(root())
    with tempfile.TemporaryDirectory(dir=layout.home(), prefix="image.part.") as part:
        image = Path(part) / "image"
        _bootstrap(image)
        _set_up(image)
        image.rename(root())
    stamp.write_text(recipe)
    return root()


def _recipe() -> str:
    parts = (SUITE, PACKAGES, EXCLUDED_PATHS, MASKED_UNITS, GROUPS, SETUP_VERSION, _public_key())
    return hashlib.sha256(repr((*parts, DOWNLOAD)).encode()).hexdigest() + "\n"


def _public_key() -> str:
    return layout.ssh_key().with_suffix(".pub").read_text()


def _ensure_key() -> None:
    key = layout.ssh_key()
    if not key.with_suffix(".pub").is_file():
        key.unlink(missing_ok=True)
        run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "raftpi bench", "-f", str(key)])


def _bootstrap(target: Path) -> None:
    words = ["mmdebstrap", "--quiet", "--variant=minbase", f"--include={','.join(PACKAGES)}"]
    words += [f"--dpkgopt=path-exclude={pattern}" for pattern in EXCLUDED_PATHS]
    done = attempt(
        [*words, f"--customize-hook={DOWNLOAD}", SUITE, str(target)], timeout_s=BUILD_LIMIT_S
    )
    if done.returncode != 0:
        raise CommandFailed(
            f"mmdebstrap could not build the image of the boards:\n{done.stderr[-4000:]}"
        )


def _set_up(target: Path) -> None:
    ssh = target / "root" / ".ssh"
    ssh.mkdir(mode=0o700, exist_ok=True)
    (ssh / "authorized_keys").write_text(_public_key())
    (ssh / "authorized_keys").chmod(0o600)
    for group in GROUPS:
        run(["chroot", str(target), "groupadd", "--force", "--system", group])
    for unit in MASKED_UNITS:
        (target / "etc/systemd/system" / unit).symlink_to("/dev/null")
    for name, text in OWN_SYNC.items():
        (target / name).write_text(text)
        (target / name).chmod(0o755)
    # Two settings of Raspberry Pi OS.
    avahi = target / "etc/avahi/avahi-daemon.conf"
    avahi.write_text(avahi.read_text().replace("workstation=no", "workstation=yes"))
    journal = target / "usr/lib/systemd/journald.conf.d/40-rpi-volatile-storage.conf"
    journal.parent.mkdir(exist_ok=True)
    journal.write_text("[Journal]\nStorage=volatile\n")
    # Each board creates its own at its first boot.
    (target / "etc/machine-id").write_text("uninitialized\n")
