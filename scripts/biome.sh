#!/bin/sh
# Run Biome, which checks and formats JavaScript. biome.jsonc says which files.
#
#   scripts/biome.sh ARGUMENT...
#
# npm installs it in build/biome-VERSION. Without Node.js the check is skipped, but in CI it fails.
set -eu

version=2.6.13
place=build/biome-$version
if ! sh scripts/node.sh; then
    [ -z "${CI:-}" ] || exit 1
    echo 'Skipping the check of JavaScript.'
    exit 0
fi
if [ ! -x "$place/node_modules/.bin/biome" ]; then
    npm install --loglevel=error --no-save --no-audit --no-fund --ignore-scripts --prefix "$place" \
        "@biomejs/biome@$version"
fi
exec "$place/node_modules/.bin/biome" "$@"
