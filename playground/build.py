"""Build the playground, a static site in which a cluster runs in the browser.

    python -m playground.build [FOLDER]

Needs Node.js 26 and npm. The downloads stay in build/playground, so only the first build needs a
network.

All files except the pages and the manual are in one folder whose name is their checksum, so that a
browser never mixes files of two versions. The sources of the pages call this folder `files/`.
"""

import ast
import gzip
import hashlib
import json
import shutil
import subprocess
import sys
import tarfile
import zipfile
from collections.abc import Iterator
from pathlib import Path

from playground.manual import write_manual

ROOT = Path(__file__).parents[1]
SOURCES = ROOT / "playground"
DASHBOARD = ROOT / "raftpi" / "web" / "static"
DOWNLOADS = ROOT / "build" / "playground"

PYODIDE = "pyodide-314.0.8.tgz"
PYODIDE_SHA256 = "9a52704e0ae5b07aaacb8e4fed9f1658e8024694a078695ea45ac79dee4cefcb"
# msgpack's wheels also contain its pure-Python part, which all of them share.
PIP_OPTIONS = (
    *("--no-deps", "--require-hashes", "--only-binary=:all:"),
    *("--implementation=cp", "--python-version=3.12", "--abi=cp312"),
    *("--platform=manylinux2014_x86_64", "--platform=any"),
)

# These parts of raftpi need a terminal, processes, sockets or hardware, or nothing here uses them.
LEFT_OUT = (
    "cli",
    "demo",
    "doctor",
    "fsck",
    "kubernetes",
    "led",
    "local_cluster",
    "notify",
    "recovery",
    "strip",
    "testing",
    "verification/search",
    "web/static",
    *(f"daemon/{name}.py" for name in ("board_files", "listeners", "main", "socket_loop")),
    *(f"daemon/{name}.py" for name in ("backups", "check", "crash", "crash_count", "disk_thread")),
    *(f"daemon/{name}.py" for name in ("low_voltage", "memory", "own_problems")),
    *(f"one_board/{name}" for name in ("install", "jobs", "network", "rules", "systemd")),
    *(f"one_board/{name}.py" for name in ("control", "process")),
    "storage/real_disk.py",
    *(f"transport/{name}.py" for name in ("client_socket", "curve", "peer_sockets", "sockets")),
    *(f"transport/{name}.py" for name in ("diagnosis", "status_feed")),
    *(f"web/{name}.py" for name in ("access_control", "laptop", "private_link", "server")),
    *(f"web/{name}.py" for name in ("certificate", "cors", "token_guard")),
    *(f"config/{name}.py" for name in ("hosts_file", "report_file")),
    *(f"daemon/{name}.py" for name in ("gateway_tokens", "network_monitor", "reload")),
    *(f"health/{name}.py" for name in ("member_change", "member_plan", "verdict")),
    *(f"one_board/{name}.py" for name in ("entries", "record_file")),
    *(f"one_board/report/{name}.py" for name in ("comparison", "job_problems", "problems")),
    *(f"system/{name}.py" for name in ("certificate", "json_log", "mounts", "shell_command")),
    *(f"system/{name}.py" for name in ("process", "process_control")),
    *(f"system/{name}.py" for name in ("damage_record", "permissions", "systemctl", "voltage")),
    *(f"client/io/{name}.py" for name in ("attempts", "connection")),
    *(f"client/tools/{name}.py" for name in ("cluster_monitor", "comparison", "member_steps")),
    *(f"transport/{name}.py" for name in ("connection_limit", "key_rotation", "rights_file")),
)
# The pages use the simulator's boards and network, but not its clients, faults and checks.
SIMULATOR = ROOT / "raftpi" / "verification" / "sim"
SIMULATOR_MODULES = (
    *("__init__", "cluster", "disk", "disk_queue", "durable_log", "network", "node_driver"),
    *("promises", "recorder", "trace", "virtual_time"),
)
# Parts of the standard library and the packages that nothing here uses, by the beginning of their
# names. They would make the first visit longer.
UNUSED_LIBRARY = (
    # Tools for programmers
    *("_pyrepl/", "bdb.", "cmd.", "compileall.", "doctest.", "modulefinder.", "optparse.", "pdb."),
    *("pickletools.", "profile.", "pstats.", "pydoc.", "timeit.", "trace.", "unittest/"),
    *("anyio/pytest_plugin.", "cProfile.", "py_compile.", "pyclbr.", "pyodide/console."),
    *("rlcompleter.", "starlette/testclient.", "symtable.", "tabnanny.", "zipapp."),
    *("code.", "pprint.", "runpy.", "tracemalloc."),
    # Installed packages and how Python was built
    *("_sysconfigdata", "importlib/metadata/", "importlib/resources/", "sysconfig/"),
    # Mathematics
    *("colorsys.", "fractions.", "graphlib.", "statistics."),
    # Command lines and log files
    *("argparse.", "asyncio/__main__.", "asyncio/tools.", "filecmp.", "fileinput.", "getopt."),
    *("getpass.", "gettext.", "logging/config.", "logging/handlers."),
    # Other event loops
    *("anyio/_backends/_trio.", "asyncio/proactor_events.", "asyncio/windows_", "sched."),
    # Processes and networks, which a page does not have
    *("concurrent/interpreters/", "ctypes/", "ftplib.", "http/cookiejar.", "http/server."),
    *("imaplib.", "poplib.", "smtplib.", "socketserver.", "urllib/r", "wsgiref/", "xmlrpc/"),
    *("concurrent/futures/process.", "pty."),
    # The rest of multiprocessing stays: a test runs the whole simulator, which imports it.
    *(f"multiprocessing/{name}" for name in ("conn", "fork", "managers", "po", "res", "shared")),
    *(f"multiprocessing/{name}" for name in ("dummy", "heap", "queues", "spawn", "sync", "util")),
    *(f"starlette/{name}." for name in ("config", "schemas", "templating")),
    *(f"starlette/middleware/{name}." for name in ("sessions", "wsgi")),
    # Formats
    *("configparser.", "email/_header_value_parser.", "email/headerregistry.", "email/mime/"),
    *("mailbox.", "plistlib.", "sqlite3/", "tarfile.", "wave.", "xml/", "zoneinfo/"),
    *("_markupbase.", "email/contentmanager.", "email/generator.", "email/policy.", "html/parser."),
    *("csv.", "netrc.", "shelve."),
    # Code pages, except cp437, which zipimport needs
    *(f"encodings/{name}" for name in ("cp1", "cp7", "cp8", "cp9", "iso", "koi8", "mac")),
    *(f"encodings/{name}" for name in ("cp0", "cp2", "cp42", "cp5", "hp", "kz", "pa", "pt", "tis")),
    # Built into the interpreter
    *("_pydatetime.", "_pyio.", "importlib/_bootstrap"),
)
# The modules of the workers. The snapshot contains them and all that they import.
MAIN_MODULES = (
    "playground.python.board",
    "playground.python.gateway",
    "playground.python.simulation.session",
)
DOCUMENTED = (ast.Module, ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)
ZIP_DATE = (1980, 1, 1, 0, 0, 0)


def build(site: Path) -> None:
    """Replace the folder `site` by a new build."""
    pyodide, wheels = download()
    shutil.rmtree(site, ignore_errors=True)
    files = site / "files"
    # Nobody logs in here.
    shutil.copytree(
        DASHBOARD, files / "static", ignore=shutil.ignore_patterns("account.js", "login.js")
    )
    shutil.copytree(SOURCES / "site", files, dirs_exist_ok=True)
    (files / "connection.js").replace(files / "static" / "connection.js")
    (files / "service-worker.js").replace(site / "service-worker.js")
    write_python(files / "python", pyodide, wheels)

    version = checksum(files)
    for page in files.glob("*.html"):
        text = page.read_text().replace("<!-- the dashboard -->\n", dashboard())
        (site / page.name).write_text(text.replace('"files/', f'"{version}/'))
        page.unlink()
    names = [path.relative_to(files).as_posix() for path in files_in(files)]
    (files / "files.json").write_text(json.dumps(names))
    files.replace(site / version)
    write_manual(site / "manual")
    # Without this file, GitHub Pages would replace README.md by a page.
    (site / ".nojekyll").touch()


def dashboard() -> str:
    """Return the elements of the dashboard's page."""
    page = (DASHBOARD / "page.html").read_text()
    return page[page.index("<raft-headline") : page.index("<noscript>")]


def download() -> tuple[Path, Path]:
    """Return the folder with Pyodide and the one with the wheels of packages.txt."""
    archive, pyodide, wheels = DOWNLOADS / PYODIDE, DOWNLOADS / "package", DOWNLOADS / "wheels"
    DOWNLOADS.mkdir(parents=True, exist_ok=True)
    if not archive.exists():
        package = PYODIDE.removesuffix(".tgz").replace("-", "@")
        subprocess.run(("npm", "pack", "--silent", package), cwd=DOWNLOADS, check=True)
    if hashlib.sha256(archive.read_bytes()).hexdigest() != PYODIDE_SHA256:
        archive.unlink()
        raise SystemExit(f"The checksum of {PYODIDE} is wrong.")
    with tarfile.open(archive) as tar:
        # `extractall` has no filter for unsafe paths in Python 3.11.2. The archive is one folder.
        pyodide.mkdir(exist_ok=True)
        for member in tar:
            if member.isfile() and (content := tar.extractfile(member)):
                (pyodide / Path(member.name).name).write_bytes(content.read())
    pip = (sys.executable, "-m", "pip", "-q", "--disable-pip-version-check", "download")
    packages = SOURCES / "packages.txt"
    stamp = wheels / packages.name
    if not stamp.exists() or stamp.read_bytes() != packages.read_bytes():
        shutil.rmtree(wheels, ignore_errors=True)
        subprocess.run((*pip, *PIP_OPTIONS, "--dest", wheels, "-r", packages), check=True)
        shutil.copy(packages, stamp)
    return pyodide, wheels


def write_python(folder: Path, pyodide: Path, wheels: Path) -> None:
    """Write Pyodide, one archive with all Python modules, and the snapshot with raftpi imported."""
    folder.mkdir()
    for name in ("pyodide.mjs", "README.md"):
        shutil.copy(pyodide / name, folder)
    # The list of Pyodide's own packages is long, and none is used.
    lock = json.loads((pyodide / "pyodide-lock.json").read_text())
    (folder / "pyodide-lock.json").write_text(json.dumps({"info": lock["info"], "packages": {}}))

    library, snapshot = DOWNLOADS / "library.zip", DOWNLOADS / "snapshot"
    # Not compressed, so that Python reads it faster. `compress` makes it smaller than a compressed
    # archive would be.
    with zipfile.ZipFile(library, "w") as archive:
        for name, content in sorted(python_modules(pyodide / "python_stdlib.zip", wheels)):
            archive.writestr(zipfile.ZipInfo(name, ZIP_DATE), content)
    command = ("node", SOURCES / "snapshot.mjs", pyodide, library, snapshot, *MAIN_MODULES)
    subprocess.run(command, check=True)
    large = (pyodide / "pyodide.asm.mjs", pyodide / "pyodide.asm.wasm", library, snapshot)
    (folder / "sizes.json").write_text(json.dumps({one.name: one.stat().st_size for one in large}))
    for path in large:
        (folder / f"{path.name}.bin").write_bytes(gzip.compress(path.read_bytes(), 9, mtime=0))


def python_modules(standard_library: Path, wheels: Path) -> Iterator[tuple[str, bytes]]:
    """Yield name and content of all Python files for the page, and the licenses of the packages."""
    for path in (standard_library, *wheels.glob("*.whl")):
        with zipfile.ZipFile(path) as archive:
            for name in archive.namelist():
                if not name.endswith((".so", "/")) and not name.startswith(UNUSED_LIBRARY):
                    yield name, archive.read(name)
    for folder in (ROOT / "raftpi", SOURCES / "python"):
        for path in folder.rglob("*.py"):
            if path.parent == SIMULATOR and path.stem not in SIMULATOR_MODULES:
                continue
            if not any(path.is_relative_to(ROOT / "raftpi" / name) for name in LEFT_OUT):
                yield path.relative_to(ROOT).as_posix(), without_docstrings(path.read_bytes())


def without_docstrings(source: bytes) -> bytes:
    """Return a module with blank docstrings. Its lines keep their numbers, for tracebacks.

    No page shows a docstring, and a visitor would load it twice: in the archive and the snapshot.
    """
    lines = source.splitlines(keepends=True)
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, DOCUMENTED) and ast.get_docstring(node):
            text = node.body[0]
            first, last = text.lineno - 1, (text.end_lineno or text.lineno) - 1
            blank = lines[first][: text.col_offset] + b'""' + lines[last][text.end_col_offset :]
            lines[first : last + 1] = [blank] + [b"\n"] * (last - first)
    return b"".join(lines)


def files_in(folder: Path) -> list[Path]:
    """Return all files in this folder and those below it."""
    return sorted(path for path in folder.rglob("*") if path.is_file())


def checksum(folder: Path) -> str:
    """Return a short checksum of all files in this folder."""
    digest = hashlib.sha256()
    for path in files_in(folder):
        digest.update(path.relative_to(folder).as_posix().encode() + b"\0" + path.read_bytes())
    return digest.hexdigest()[:10]


if __name__ == "__main__":
    build(Path(sys.argv[1]) if len(sys.argv) > 1 else ROOT / "dist" / "playground")
