#!/bin/sh
# Install the newest supported Python from conda-forge in VENV/conda, for `make test-newest` and
# tests/project/wheel/test_conda.py.
#
#   scripts/conda_python.sh VENV
#
# It is built for an old C library, and so lacks system calls that Debian's Python has. This needs
# micromamba, mamba or conda in PATH, but not root.
set -eu

version=3.15
place=$(cd "$1" && pwd)/conda
if [ -x "$place/bin/python$version" ]; then exit 0; fi

for tool in micromamba mamba conda; do
    command -v "$tool" >/dev/null 2>&1 || continue
    echo "Installing Python $version from conda-forge" >&2
    rm -rf "$place" # it may have an earlier version
    if ! log=$("$tool" create -y -p "$place" --override-channels -c conda-forge "python=$version" 2>&1); then
        printf '%s\n' "$log" | tail -n 5 >&2
        rm -rf "$place"
        exit 1
    fi
    exit 0
done
echo "These tests need the Python of conda-forge. Install micromamba, mamba or conda." >&2
exit 1
