#!/bin/sh
# Make VENV/bin/micropython: MicroPython's unix port with 32 bits, so that objects take as much heap
# as on a microcontroller.
#
#   scripts/micropython.sh VENV
#
# It is extracted from Debian's packages, with its libraries. This does not need root, and the
# package lists of this machine stay as they are. Variables:
#   DEBIAN_MIRROR=URL   a mirror of Debian, if apt knows none
#   MICROPYTHON=PATH    use this interpreter instead
#   MICROPYTHON=none    do without; the tests that need it are skipped
set -eu

venv=$(cd "$1" && pwd)
program=$venv/bin/micropython
suite=trixie
keyring=/usr/share/keyrings/debian-archive-keyring.gpg

fail() {
    printf '%s\n' "$@" \
        'Or name a 32-bit MicroPython (1.25 or newer) with MICROPYTHON=PATH,' \
        'or skip the tests that need it with MICROPYTHON=none.' >&2
    exit 1
}

is_usable() {
    [ "$("$@" -c 'import sys; print(sys.implementation.name, sys.maxsize)' 2>/dev/null)" = \
        'micropython 2147483647' ]
}

case ${MICROPYTHON:-} in
    none) exit 0 ;;
    '') if is_usable "$program"; then exit 0; fi ;;
    *)
        is_usable "$MICROPYTHON" || fail "$MICROPYTHON is not a MicroPython with 32 bits."
        own=$(realpath "$(command -v "$MICROPYTHON")")
        [ "$own" = "$(realpath "$program")" ] || ln -sf "$own" "$program"
        exit 0
        ;;
esac

case $(uname -m) in
    x86_64 | i?86) architecture=i386 cpu=i386 libraries=i386-linux-gnu loader=ld-linux.so.2 ;;
    *) architecture=armhf cpu=arm libraries=arm-linux-gnueabihf loader=ld-linux-armhf.so.3 ;;
esac

command -v apt-get >/dev/null 2>&1 || fail "MicroPython comes from Debian's packages, which needs apt."
# shellcheck disable=SC2016  # apt replaces it
mirror=${DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)}
[ -n "$mirror" ] || fail "MicroPython comes from Debian's packages, and apt knows no mirror of Debian." \
    'On Debian, run: sudo apt-get update' \
    'On Ubuntu, install debian-archive-keyring, and name a mirror with DEBIAN_MIRROR=URL.'
[ -f "$keyring" ] || fail "Debian's keys are missing. Install them with:" \
    '    sudo apt-get install debian-archive-keyring'

echo "Extracting MicroPython from Debian's packages ($suite, $architecture)" >&2
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
mkdir -p lists/partial archives/partial empty
: >status
echo "deb [signed-by=$keyring] $mirror $suite main" >sources.list
# The other settings of this machine, such as a proxy, stay in force.
cat >apt.conf <<END
#clear APT::Update;
#clear APT::Default-Release;
#clear APT::Architectures;
APT::Architecture "$architecture";
APT::Sandbox::User "$(id -un)";
Acquire::Languages "none";
Dir::Cache "$scratch";
Dir::State "$scratch";
Dir::State::status "$scratch/status";
Dir::Etc::SourceList "$scratch/sources.list";
Dir::Etc::SourceParts "$scratch/empty";
Dir::Etc::Preferences "$scratch/empty/none";
Dir::Etc::PreferencesParts "$scratch/empty";
END
if ! { apt-get -c apt.conf update &&
    apt-get -c apt.conf install --yes --download-only --no-install-recommends micropython; } >log 2>&1; then
    tail -n 5 log >&2
    fail "The download from $mirror failed."
fi
for package in archives/*.deb; do dpkg-deb -x "$package" files; done
rm -rf "$venv/micropython"
mv files "$venv/micropython"

# Some processors and kernels with 64 bits cannot run programs with 32.
for emulator in '' "qemu-$cpu" "qemu-$cpu-static"; do
    rm -f "$program"
    cat >"$program" <<END
#!/bin/sh
usr=\${0%/*}/../micropython/usr
exec $emulator "\$usr/lib/$libraries/$loader" --library-path "\$usr/lib/$libraries" \\
    "\$usr/bin/micropython" "\$@"
END
    chmod +x "$program"
    if is_usable "$program"; then exit 0; fi
done
rm "$program"
fail "This machine cannot run programs for $architecture. Install an emulator with:" \
    '    sudo apt-get install qemu-user'
