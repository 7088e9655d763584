#!/bin/sh
# Download the newest etcd that Debian has, that of its unstable suite, to build/etcd.
# Nothing is installed, and the package lists of this machine stay as they are.
#
# Nothing is downloaded if ETCD names a program. Without Debian's mirror, etcd must be in PATH.
set -eu

place=$PWD/build/etcd
[ -z "${ETCD:-}" ] && [ ! -x "$place/etcdctl" ] || exit 0

# shellcheck disable=SC2016  # apt replaces it
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 2>/dev/null | head -n 1)
if [ -z "$mirror" ]; then
    command -v etcd >/dev/null && exit 0
    echo 'etcd is missing, and apt knows no mirror of Debian. Run apt-get update, or set ETCD.' >&2
    exit 1
fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
chmod 755 "$scratch"
cd "$scratch"
mkdir -p lists/partial "$place"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror unstable main" >sources.list
own_apt() {
    apt-get -qq -o Dir::Etc::SourceList="$scratch/sources.list" -o Dir::Etc::SourceParts=- \
        -o Dir::State::Lists="$scratch/lists" -o Dir::Cache="$scratch" "$@"
}
# As root, apt downloads as a user of its own.
[ "$(id -u)" != 0 ] || chown _apt .
own_apt update
own_apt download etcd-server etcd-client
for package in etcd-*.deb; do dpkg -x "$package" .; done
usr/bin/etcd --version
mv usr/bin/etcd usr/bin/etcdctl "$place"
