"""Download Debian's packages for ARM with this machine's apt, and unpack them.

No ARM program is executed, so this takes seconds, and needs neither binfmt_misc nor a chroot.
`system_files` replaces what the installation scripts of the packages would do.
"""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.deployment.boards.bench.shell import run

SUITE = "bookworm"
MIRROR = "http://deb.debian.org/debian"
SECURITY_MIRROR = "http://deb.debian.org/debian-security"
KERNEL = "linux-image-arm64"
# Like Raspberry Pi OS, but without what no test needs: perl, udev, boot loader, documentation.
PACKAGES = (
    "base-files",
    "base-passwd",
    "bash",
    "coreutils",
    "dash",
    "dbus",
    "debianutils",
    "diffutils",
    "findutils",
    "grep",
    "gzip",
    "hostname",
    "iproute2",
    "kmod",
    "libpam-modules",
    "libpam-runtime",
    "login",
    "mawk",
    "mount",
    "openssh-server",
    "passwd",
    "procps",
    "python3",
    "python3-msgpack",
    "python3-systemd",
    "python3-zmq",
    "sed",
    "sudo",
    "systemd",
    "systemd-sysv",
    "tar",
    "util-linux",
)
# Dependencies that are only needed to configure packages, which does not happen here.
NOT_UNPACKED = ("perl", "libperl", "usrmerge", "gcc-12-base", "debconf", "ucf", "adduser")
EXCLUDED_PATHS = (
    "./etc/ssh/moduli",
    "./usr/include/*",
    "./usr/lib/*/gconv/*",
    "./usr/lib/*/perl*",
    "./usr/lib/python3.11/ensurepip/*",
    "./usr/lib/python3.11/idlelib/*",
    "./usr/lib/python3.11/lib2to3/*",
    "./usr/lib/python3.11/pydoc_data/*",
    "./usr/lib/python3.11/test/*",
    "./usr/lib/python3/dist-packages/*/tests/*",
    "./usr/share/bash-completion/*",
    "./usr/share/doc/*",
    "./usr/share/i18n/*",
    "./usr/share/info/*",
    "./usr/share/lintian/*",
    "./usr/share/locale/*",
    "./usr/share/man/*",
    "./usr/share/perl*",
    "./usr/share/zoneinfo/*",
)
DOWNLOAD_LIMIT_S = 600
UNPACK_LIMIT_S = 600
UNPACK_THREADS = 2


def update(directory: Path, suite: str = SUITE, architecture: str = "arm64") -> None:
    """Download the package lists. The other downloads need them.

    Raises CommandFailed.
    """
    settings = _write_apt_settings(directory, suite, architecture)
    run(["apt-get", "-c", settings, "-qq", "update"], timeout_s=DOWNLOAD_LIMIT_S)


def download(directory: Path, packages: tuple[str, ...] = PACKAGES) -> list[Path]:
    """Download the packages with their dependencies. Return the .deb files.

    Raises CommandFailed.
    """
    settings = str(directory / "apt.conf")
    fetch = ["apt-get", "-c", settings, "-qq", "-y", "--download-only", "install", *packages]
    run(fetch, timeout_s=DOWNLOAD_LIMIT_S)
    return sorted((directory / "cache/archives").glob("*.deb"))


def download_kernel(directory: Path) -> Path:
    """Download the kernel on which `KERNEL` depends, and return the .deb file.

    Raises CommandFailed. It is not in `PACKAGES`, because then apt would add a boot loader and
    other dependencies.
    """
    settings = directory / "apt.conf"
    depends = run(["apt-cache", "-c", settings, "depends", KERNEL])
    name = next(line.split()[-1] for line in depends.splitlines() if "Depends: linux-im" in line)
    return download_alone(directory, name)


def download_alone(directory: Path, name: str) -> Path:
    """Download a package without its dependencies. Return the .deb file. Raises CommandFailed."""
    settings = directory / "apt.conf"
    fetch = ["env", "-C", str(directory), "apt-get", "-c", str(settings), "-qq", "download", name]
    run(fetch, timeout_s=DOWNLOAD_LIMIT_S)
    return next(directory.glob(f"{name}_*.deb"))


def unpack(debs: list[Path], root: Path) -> None:
    """Unpack `debs` into `root`, with /bin, /lib and /sbin as links to /usr."""
    for name in ("bin", "lib", "sbin"):
        (root / "usr" / name).mkdir(parents=True, exist_ok=True)
        (root / name).symlink_to(f"usr/{name}")
    wanted = [deb for deb in debs if not deb.name.startswith(NOT_UNPACKED)]
    with ThreadPoolExecutor(UNPACK_THREADS) as pool:
        list(pool.map(lambda deb: unpack_some(deb, root, excluded=EXCLUDED_PATHS), wanted))


def unpack_some(
    deb: Path, root: Path, *, only: tuple[str, ...] = (), excluded: tuple[str, ...] = ()
) -> None:
    """Unpack a package into `root`: all files, or those that match a pattern of `only`."""
    options = " ".join(f"'--exclude={pattern}'" for pattern in excluded)
    chosen = " ".join(f"'{pattern}'" for pattern in only)
    tar = f"tar -x -C '{root}' --keep-directory-symlink --wildcards {options} {chosen}"
    run(
        ["bash", "-c", f"set -o pipefail; dpkg-deb --fsys-tarfile '{deb}' | {tar}"],
        timeout_s=UNPACK_LIMIT_S,
    )


def _write_apt_settings(directory: Path, suite: str, architecture: str) -> Path:
    """Write settings with which apt knows only one architecture and no installed packages."""
    for part in ("state/lists/partial", "cache/archives/partial"):
        (directory / part).mkdir(parents=True)
    (directory / "state/status").touch()
    keys = "/usr/share/keyrings/debian-archive-keyring.gpg"
    (directory / "sources.list").write_text(
        f"deb [signed-by={keys}] {MIRROR} {suite} main\n"
        f"deb [signed-by={keys}] {SECURITY_MIRROR} {suite}-security main\n"
    )
    settings = {
        "APT::Architecture": architecture,
        "APT::Architectures": architecture,
        "APT::Install-Recommends": "false",
        "APT::Sandbox::User": "root",
        "Acquire::Languages": "none",
        "Dir::State": f"{directory}/state",
        "Dir::State::status": f"{directory}/state/status",
        "Dir::Cache": f"{directory}/cache",
        "Dir::Etc::sourcelist": f"{directory}/sources.list",
        "Dir::Etc::sourceparts": "/dev/null",
    }
    path = directory / "apt.conf"
    path.write_text("".join(f'{name} "{value}";\n' for name, value in settings.items()))
    return path
