#!/bin/sh
# Check that there is a program that the tests need.
#
#   scripts/debian_program.sh VENV PACKAGE PATH_IN_THE_PACKAGE
#
# If there is none in PATH, extract it from Debian's package to VENV. The package is not installed,
# because that would start a server. This does not need root.
set -eu

venv=$1 package=$2 path=$3
program=$(basename "$path")
if command -v "$program" >/dev/null 2>&1 || [ -x "$venv/bin/$program" ]; then exit 0; fi

echo "Extracting $program from Debian's package $package" >&2
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
if ! (cd "$place" && apt-get download "$package" && dpkg-deb -x "$package"_*.deb .) \
    >"$place/log" 2>&1; then
    tail -n 5 "$place/log" >&2
    echo "The tests need $program. Install it with:" >&2
    echo "    sudo apt-get install $package" >&2
    exit 1
fi
mv "$place$path" "$venv/bin/$program"
