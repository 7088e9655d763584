#!/bin/sh
# Check that there are Node.js and npm, which build the playground and check JavaScript.
set -eu

oldest=26
version=$(node --version 2>/dev/null) || version=v0
major=${version%%.*}
if [ "${major#v}" -lt $oldest ] || ! command -v npm >/dev/null 2>&1; then
    echo "Node.js $oldest or newer, with npm, is missing. Install it from nodejs.org." >&2
    exit 1
fi
