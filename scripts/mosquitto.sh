#!/bin/sh
# Extract Debian's MQTT broker, its clients and Debian's paho-mqtt to VENV/mosquitto, for the tests.
#
#   scripts/mosquitto.sh VENV
#
# The packages are not installed, because that would start a server. Libraries that this machine
# lacks are extracted too. This does not need root.
set -eu

target=$1/mosquitto
packages='mosquitto mosquitto-clients python3-paho-mqtt'
[ ! -d "$target" ] || exit 0

echo "Extracting Debian's packages $packages" >&2
place=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$place"' EXIT
# shellcheck disable=SC2086  # one word a package
if ! (
    cd "$place" &&
        libraries=$(apt-get install --simulate --no-install-recommends $packages |
            awk '$1 == "Inst" && $2 ~ /^lib/ { print $2 }') &&
        apt-get download $packages $libraries
) >"$place/log" 2>&1; then
    tail -n 5 "$place/log" >&2
    echo "The download failed. Try again after: sudo apt-get update" >&2
    exit 1
fi
for package in "$place"/*.deb; do dpkg-deb -x "$package" "$place/files"; done
mv "$place/files" "$target"
