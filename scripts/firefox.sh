#!/bin/sh
# Install geckodriver, which Debian lacks, and the oldest supported Firefox from conda-forge in
# VENV/firefox, for tests/integration/browser/test_every_browser.py.
#
#   scripts/firefox.sh VENV
#
# This needs micromamba, mamba or conda in PATH, but not root.
set -eu

place=$(cd "$1" && pwd)/firefox
if [ -x "$place/bin/geckodriver" ]; then exit 0; fi

for tool in micromamba mamba conda; do
    command -v "$tool" >/dev/null 2>&1 || continue
    echo "Installing Firefox 115 and geckodriver from conda-forge" >&2
    if ! log=$("$tool" create -y -p "$place" --override-channels -c conda-forge firefox=115 geckodriver 2>&1); then
        printf '%s\n' "$log" | tail -n 5 >&2
        rm -rf "$place"
        exit 1
    fi
    exit 0
done
echo "These tests need the geckodriver of conda-forge. Install micromamba, mamba or conda." >&2
exit 1
