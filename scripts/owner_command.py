"""Write the command `raftpi` of the owner's environment: scripts/owner_command.py VENV.

An upgrade of the system removes the environment's Python, or replaces it by one that does not find
the packages. Unlike the script of pip, this command then says what to run.
"""

import shlex
import sys
from pathlib import Path

USUAL_VENV = ".venv-boards"
# A script of the shell, because it must also run without the interpreter.
COMMAND = """\
#!/bin/sh
[ -x {python} ] || {{ printf '%s\\n' {advice} >&2; exit 1; }}
exec {python} {program} "$@"
"""
PROGRAM = """\
import sys

try:
    from raftpi.cli.main import main
except ModuleNotFoundError:
    sys.exit({advice!r})
if __name__ == "__main__":
    sys.exit(main())
"""


def write_program(path: Path, text: str) -> None:
    """Replace a file, unless it has this text. A command that runs meanwhile sees a whole file."""
    if path.exists() and path.read_bytes() == text.encode():
        return
    path.parent.mkdir(exist_ok=True)
    new = path.with_name(f"{path.name}.new")
    new.write_bytes(text.encode())
    new.chmod(0o755)
    new.replace(path)


def main(name: str) -> None:
    """Write the command into the environment with this name. The clone is the working directory."""
    venv = Path(name).absolute()
    renewal = ["make", "-C", str(Path.cwd()), "boards-environment"]
    if name != USUAL_VENV:
        renewal.append(f"VENV={name.removesuffix('-boards')}")
    advice = f"raftpi: the Python of this computer has changed. Run: {shlex.join(renewal)}"
    program = venv / "libexec/raftpi"
    write_program(program, PROGRAM.format(advice=advice))
    command = COMMAND.format(
        python=shlex.quote(str(venv / "bin/python")),
        program=shlex.quote(str(program)),
        advice=shlex.quote(advice),
    )
    write_program(venv / "bin/raftpi", command)


if __name__ == "__main__":
    main(sys.argv[1])
