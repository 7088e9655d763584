#!/bin/sh
# Create the virtual environment for the targets of the Makefile, unless it is up to date.
#
#   scripts/environment.sh VENV EXTRA
#
# EXTRA is `demo`, `firmware` or `test`; each includes those before it. In another VENV, it is `wheel`
# or `boards`, in the same way. The variable PYTHON can set
# the interpreter. The stamps in VENV contain a checksum of pyproject.toml, to detect changes.
# Only `test` follows constraints.txt: users get the versions that suit their computers.
#
# VENV/place marks an environment that this script has created. Only such a one is ever deleted, as
# with the EXTRA `clean`, which spares that of `boards`. The user's own one gets the packages that
# it lacks.
set -eu

venv=$1
extra=$2
oldest=3.11

say() { printf '%s\n' "$*" >&2; }
fail() { say "$@"; exit 1; }

is_new_enough() {
    "$1" -c 'import sys; sys.exit(sys.version_info < (3, 11))' >/dev/null 2>&1
}

# Install Debian packages if the user is root. Otherwise print the command, and fail.
need_packages() {
    reason=$1
    shift
    if ! command -v apt-get >/dev/null 2>&1; then
        if [ "$(uname 2>/dev/null)" = Darwin ]; then
            fail "$reason. Install Python from python.org, or with: brew install python"
        fi
        fail "$reason. Install it with the package manager of this system (package on Debian: $*)."
    fi
    if [ "$(id -u)" -ne 0 ]; then
        fail "$reason. Install it with:" "    sudo apt-get install $*"
    fi
    say "$reason; installing $*"
    log=$(mktemp)
    export DEBIAN_FRONTEND=noninteractive
    if ! apt-get install -y --no-install-recommends "$@" >"$log" 2>&1; then
        if ! { apt-get update && apt-get install -y --no-install-recommends "$@"; } >"$log" 2>&1; then
            tail -n 5 "$log" >&2
            rm -f "$log"
            fail "$reason, and this command failed: apt-get install $*"
        fi
    fi
    rm -f "$log"
}

# Print the interpreter to use: PYTHON, or the first one in PATH that is new enough.
find_python() {
    for candidate in ${PYTHON:-python3 python3.15 python3.14 python3.13 python3.12 python3.11}; do
        if is_new_enough "$candidate"; then
            printf '%s\n' "$candidate"
            return
        fi
    done
    return 1
}

# The content of the stamp of an extra. If it changes, the environment is created again.
recipe() {
    printf '%s %s\n' "$(cksum <pyproject.toml)" "$PWD"
    if [ "$1" = test ]; then cksum <constraints.txt; fi
}

is_ours() { [ -f "$venv/place" ]; }

# After an upgrade of the system, bin/python may be a link to a newer Python. That one starts, but
# looks for its packages in a directory that does not exist.
has_its_packages() {
    "$venv/bin/python" -c 'import os, sys, sysconfig; sys.exit(not os.path.isdir(sysconfig.get_path("purelib")))'
}

# The environment is usable if it was not moved, and has the interpreter in PYTHON.
is_usable() {
    is_new_enough "$venv/bin/python" || return 1
    has_its_packages || return 1
    if is_ours && [ "$(cat "$venv/place")" != "$PWD" ]; then return 1; fi
    [ -n "${PYTHON:-}" ] || return 0
    base='import sys; print(sys.base_prefix, sys.version)'
    [ "$("$PYTHON" -c "$base" 2>/dev/null)" = "$("$venv/bin/python" -c "$base")" ]
}

# pip's command `raftpi` would end with a traceback once the system has another Python.
write_command() {
    if [ "$extra" = boards ] && is_ours; then "$venv/bin/python" scripts/owner_command.py "$venv"; fi
}

install_packages() {
    case $extra in
        demo) extras=demo ;;
        firmware) extras=demo,firmware ;;
        test) extras=demo,firmware,test ;;
        wheel) extras=wheel ;;
        boards) extras=wheel,boards ;;
    esac
    # From 70.1 on, setuptools builds a wheel without other packages.
    case $extra in
        wheel) set -- 'setuptools>=70.1' ;;
        boards) set -- 'setuptools>=70.1' 'ansible-core>=2.19' -e '.[demo]' ;;
        test) set -- -c constraints.txt -e ".[$extras]" ;;
        *) set -- -e ".[$extras]" ;;
    esac
    # The newest release of a package may have no wheel for this computer, and need a compiler.
    "$venv/bin/python" -m pip -qq --disable-pip-version-check install --prefer-binary "$@" || return
    write_command || return
    IFS=,
    for included in $extras; do recipe "$included" >"$venv/stamp-$included"; done
}

if [ "$extra" = clean ]; then
    if [ -f "$venv/stamp-boards" ]; then
        # Without it, the owner's backups by cron would end unnoticed.
        say "$venv stays, because your command raftpi runs from it."
    elif is_ours; then
        rm -rf "$venv"
    elif [ -e "$venv" ]; then
        say "$venv stays, because make has not created it."
    fi
    exit 0
fi

# The owner's command `raftpi` is a link into this environment, so it must not get smaller.
if [ "$extra" = wheel ] && [ -f "$venv/stamp-boards" ]; then extra=boards; fi

stamp=$venv/stamp-$extra
if is_usable && [ -f "$stamp" ] && [ "$(cat "$stamp")" = "$(recipe "$extra")" ]; then
    write_command
    exit 0
fi

# For the same reason it is updated in place. Without internet, the installed packages may be enough.
if [ "$extra" = boards ] && is_usable && [ -f "$stamp" ]; then
    say "Updating $venv"
    install_packages || say "WARNING: $venv could not be updated. Going on with its present packages."
    exit 0
fi

if { [ -e "$venv" ] || [ -L "$venv" ]; } && ! is_ours; then
    remedy="delete it, or choose another directory with VENV=DIR"
    [ -f "$venv/pyvenv.cfg" ] || fail "$venv exists, but is no virtual environment; $remedy"
    [ -z "${PYTHON:-}" ] || is_new_enough "$PYTHON" || fail "PYTHON=$PYTHON is not Python $oldest or newer."
    if is_new_enough "$venv/bin/python" && ! has_its_packages; then
        fail "Your $venv was created with another version of Python; $remedy"
    fi
    is_usable || fail "Your $venv does not have ${PYTHON:-Python $oldest or newer}; $remedy"
    say "Installing the packages for \`make $extra\` in your $venv (this may take two minutes)"
    # uv creates environments without pip.
    [ -e "$venv/bin/pip" ] || "$venv/bin/python" -m ensurepip --default-pip >/dev/null ||
        fail "Your $venv has no pip; $remedy"
    install_packages
    exit 0
fi

say "Creating $venv for \`make $extra\` (only once; this may take two minutes)"
if ! python=$(find_python); then
    if [ -n "${PYTHON:-}" ]; then
        fail "PYTHON=$PYTHON is not Python $oldest or newer."
    elif command -v python3 >/dev/null 2>&1; then
        need_packages "python3 is older than $oldest" "python$oldest" "python$oldest-venv"
    else
        need_packages "python3 is missing" python3 python3-venv
    fi
    python=$(find_python) || fail "Python $oldest or newer was not found; set the path: make PYTHON=python3.12 $extra"
fi
if ! "$python" -c 'import ensurepip, venv' >/dev/null 2>&1; then
    version=$("$python" -c 'import sys; print("%d.%d" % sys.version_info[:2])')
    need_packages "$python cannot create virtual environments (its venv package is missing)" "python$version-venv"
fi

# Create it completely new, without packages that were removed from pyproject.toml.
rm -rf "$venv"
mkdir -p "$venv"
printf '%s\n' "$PWD" >"$venv/place"
"$python" -m venv "$venv" || { rm -rf "$venv"; exit 1; }
# If the installation fails, the command still says what to run.
write_command
install_packages || fail "The packages could not be installed. If this computer has no internet, connect it, and repeat the command."
