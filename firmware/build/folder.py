"""Compiles the lowered modules, and writes the folder."""

import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from firmware.build.errors import BuildError
from firmware.build.lowering import RUNTIME
from firmware.build.modules import DEVICE, ROOT, UNIX, Module, lowered_modules

MAIN = b"from firmware.device.main import run\nrun()\n"
# The other files that a build makes.
BUILT_FILE = re.compile(r"(lib/(raftpi|firmware)|unix)/.*\.mpy|unix/run\.py")


def build(target: Path, *, unix: bool = False, root: Path = ROOT) -> None:
    """Make `target` a folder with main.py and lib/, from the repository at `root`.

    With `unix`, add unix/: the stand-ins for MicroPython's unix port. An earlier build is replaced.
    Raises BuildError, and changes nothing, if a source cannot be translated or if `target` holds
    other files.
    """
    _check_is_replaceable(target)
    files = {Path("main.py"): MAIN}
    for module in lowered_modules(root, (DEVICE, UNIX) if unix else (DEVICE,)):
        if module.name == f"{UNIX}.run":
            files[Path("unix/run.py")] = module.source.encode()  # a script cannot be compiled
        else:
            files[_place(module)] = _compile(module)

    for path in (target / "lib", target / "unix"):
        if path.is_dir():
            shutil.rmtree(path)
    for path, content in files.items():
        (target / path).parent.mkdir(parents=True, exist_ok=True)
        (target / path).write_bytes(content)


def _check_is_replaceable(target: Path) -> None:
    """Raise BuildError if there is anything but an earlier build."""
    if target.exists() and not target.is_dir():
        raise BuildError(f"{target} is not a folder.")
    for path in sorted(target.rglob("*")):
        name = path.relative_to(target).as_posix()
        is_built = path.is_dir() or BUILT_FILE.fullmatch(name)
        if path.is_symlink() or not (is_built or (name == "main.py" and path.read_bytes() == MAIN)):
            raise BuildError(f"{path} is not from a build. Move it, or build into another folder.")


def _place(module: Module) -> Path:
    if module.name == RUNTIME:
        return Path("lib", *RUNTIME.split(".")).with_suffix(".mpy")
    path = module.path.with_suffix(".mpy")
    return path.relative_to("firmware") if module.name.startswith(UNIX) else "lib" / path


def _compile(module: Module) -> bytes:
    try:
        import mpy_cross
    except ImportError:
        raise BuildError("mpy-cross is missing. `make firmware` installs it.") from None

    with tempfile.TemporaryDirectory() as directory:
        source, output = Path(directory, "source.py"), Path(directory, "output.mpy")
        source.write_bytes(module.source.encode())
        # -s is the name in tracebacks. It takes heap, and would otherwise be the temporary path.
        command = [mpy_cross.mpy_cross, "-s", module.path.name, "-o", output, source]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        if result.returncode != 0:
            lines = re.findall(r", line (\d+)", result.stderr) or ["1"]
            reason = result.stderr.strip().rpartition("\n")[2]
            raise BuildError(f"{module.path}:{lines[-1]}: MicroPython says: {reason}")
        return output.read_bytes()
