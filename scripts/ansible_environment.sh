#!/bin/sh
# Create the virtual environment for Ansible and ansible-lint, unless it is up to date.
#
#   scripts/ansible_environment.sh VENV
#
# Ansible needs many packages that raftpi must not use, so it has its own environment. The variable
# PYTHON can set the interpreter. It must be able to create virtual environments, like
# .venv/bin/python. VENV/stamp contains the list of packages, to detect changes. A directory
# without it is never deleted.
set -eu

venv=${1:?usage: scripts/ansible_environment.sh VENV}
# Older releases than 2.19 read public keys that contain {{ as templates.
packages='ansible-core>=2.19 ansible-lint>=25'

say() { printf '%s\n' "$*" >&2; }
fail() { say "$@"; exit 1; }

# The content of the stamp. If it changes, the environment is created again.
# The programs in the environment contain its path.
recipe() { printf '%s %s\n' "$packages" "$(cd "$(dirname "$venv")" && pwd)"; }

# Ansible uses the ssh command of the system.
if ! command -v ssh >/dev/null 2>&1; then
    if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null 2>&1; then
        fail "ssh is missing, but Ansible needs it. Install it with: sudo apt-get install openssh-client"
    fi
    say "ssh is missing; installing openssh-client"
    export DEBIAN_FRONTEND=noninteractive
    apt-get install -y -qq --no-install-recommends openssh-client >/dev/null 2>&1 ||
        { apt-get update -qq && apt-get install -y -qq --no-install-recommends openssh-client; } >/dev/null ||
        fail "This command failed: apt-get install openssh-client"
fi

# After an upgrade of the system, bin/python may be a newer Python that finds no packages.
if [ -f "$venv/stamp" ] && [ "$(cat "$venv/stamp")" = "$(recipe)" ] && "$venv/bin/python" -c 'import pip' 2>/dev/null; then
    exit 0
fi

python=${PYTHON:-python3}
if ! "$python" -c 'import sys; sys.exit(sys.version_info < (3, 11))' >/dev/null 2>&1; then
    fail "$python is not Python 3.11 or newer; set another one: PYTHON=.venv/bin/python sh $0 $venv"
fi
if [ -e "$venv" ] && [ ! -f "$venv/stamp" ]; then
    fail "$venv exists, but is no virtual environment that make has created; delete it, or choose another directory"
fi
say "Creating $venv for Ansible (only once; this may take two minutes)"
# Create it completely new, without packages from an older list.
rm -rf "$venv"
mkdir -p "$venv"
: >"$venv/stamp"
"$python" -m venv "$venv" ||
    fail "$python cannot create virtual environments. On Debian: sudo apt-get install python3-venv"
# shellcheck disable=SC2086  # one argument per package
"$venv/bin/python" -m pip -qq --disable-pip-version-check install --prefer-binary $packages
recipe >"$venv/stamp"
