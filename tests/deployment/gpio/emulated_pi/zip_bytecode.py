"""Cache the bytecode of modules that are imported from zip archives. This runs on the Pi.

Ansible sends its modules as zip archives of sources, which Python compiles again for each task. On
an emulated processor this takes longer than everything else in a task. The cached files are named
by the checksum of the source in the archive's directory. This replaces a method of zipimport.
"""

import marshal
import os
import zipimport
from types import CodeType

CACHE = "/var/cache/zip-bytecode"

_compile = zipimport.zipimporter.get_code


def get_code(importer: zipimport.zipimporter, fullname: str) -> CodeType | None:
    """Return the bytecode of a module, from the cache if possible."""
    name = _cache_name(importer, fullname)
    if name is None:
        return _compile(importer, fullname)
    path = f"{CACHE}/{name}"
    try:
        with open(path, "rb") as file:  # noqa: PTH123  # pathlib is slow to import there
            cached: CodeType = marshal.load(file)
            return cached
    except (OSError, EOFError, ValueError):
        code = _compile(importer, fullname)
    try:
        partial = f"{path}.{os.getpid()}"
        with open(partial, "wb") as file:  # noqa: PTH123  # likewise
            marshal.dump(code, file)
        os.rename(partial, path)  # noqa: PTH104  # likewise
    except OSError:
        pass  # users without write permission compile each time
    return code


def _cache_name(importer: zipimport.zipimporter, fullname: str) -> str | None:
    """Return a name that only the same source has, or None if the archive has no source."""
    base = importer.prefix + fullname.rpartition(".")[2]
    # Both are private. Python 3.13 replaced the attribute with the method.
    files = importer._get_files() if hasattr(importer, "_get_files") else importer._files
    entry = files.get(f"{base}/__init__.py") or files.get(f"{base}.py")
    if entry is None:
        return None
    # An entry contains: path, compression, both sizes, offset, time, date, CRC-32.
    return f"{fullname}-{entry[3]}-{entry[7]:08x}"


zipimport.zipimporter.get_code = get_code  # type: ignore[method-assign, assignment]  # that is it
