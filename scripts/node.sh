#!/bin/sh
# Check that there are Node.js and npm, with which the playground is built.
set -eu

oldest=26
version=$(node --version 2>/dev/null) || version=v0
major=${version%%.*}
if [ "${major#v}" -lt $oldest ] || ! command -v npm >/dev/null 2>&1; then
    echo "The playground is built with Node.js $oldest or newer, and npm. Install them from nodejs.org." >&2
    exit 1
fi
