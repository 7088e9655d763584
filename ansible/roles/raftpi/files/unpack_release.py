"""Unpack a wheel into the directory of a new release on the board, and compile it.

    unpack_release.py WHEEL RELEASE

RELEASE appears only when it is complete, even after a power cut. If the release exists, the files
that differ are replaced: damaged ones, or those for a new version of Python. The file SHA256SUMS
lists all others, as sha256sum(1) does.
"""

import compileall
import hashlib
import os
import py_compile
import shutil
import sys
import zipfile
from contextlib import suppress
from pathlib import Path

CHECKSUMS = "SHA256SUMS"


def unpack(wheel, release):
    """Unpack and compile the wheel, and sync it before the directory gets its final name."""
    partial = release.with_name(f"{release.name}.part")
    shutil.rmtree(partial, ignore_errors=True)
    with zipfile.ZipFile(wheel) as archive:
        archive.extractall(partial)
    compile_for_this_python(partial, release)
    names = sorted(path.relative_to(partial) for path in partial.rglob("*") if path.is_file())
    lines = [f"{hashlib.sha256((partial / n).read_bytes()).hexdigest()}  {n}\n" for n in names]
    (partial / CHECKSUMS).write_text("".join(lines))
    os.sync()
    if release.is_dir():
        for name in [*names, CHECKSUMS]:
            replace_if_different(partial / name, release / name)
        shutil.rmtree(partial)
    else:
        partial.rename(release)
    os.sync()


def replace_if_different(new, old):
    """Replace one file in one step, because running services may import it at any time."""
    old.parent.mkdir(parents=True, exist_ok=True)
    old.parent.chmod(0o755)
    with suppress(OSError):
        if (old.read_bytes(), old.stat().st_mode) == (new.read_bytes(), new.stat().st_mode):
            return
    new.replace(old)


def compile_for_this_python(directory, release):
    """Compile all modules. Python will not compare the result with the sources at each start.

    This is safe, because releases never change.
    """
    done = compileall.compile_dir(
        directory,
        quiet=1,
        stripdir=str(directory),
        prependdir=str(release),
        invalidation_mode=py_compile.PycInvalidationMode.UNCHECKED_HASH,
    )
    if not done:
        sys.exit(f"{release} cannot be compiled by Python {sys.version.split()[0]}")


def main(wheel, release):
    """Create the release, or repair it."""
    os.umask(0o022)
    unpack(wheel, release)
    wheel.unlink(missing_ok=True)


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
