#!/bin/sh
# Run a command that writes into the clone, so that `sudo make` cannot break a later `make`.
#
#   scripts/for_owner.sh VENV COMMAND...
#
# As root, it afterwards gives what `make boards` writes to the owner of the clone. If such files
# still belong to root and the owner's command fails, it prints how to repair that.
set -u

venv=$1
shift

owner_of() { ls -ldn "$1/." | { read -r _ _ user group _ && echo "$user:$group"; }; }

# Run find on the files of root among those that `make boards` writes. Some may be missing.
find_in_clone() {
    find "$venv" build dist raftpi.egg-info ansible/inventory.yml ansible/inventory.draft.yml* \
        ansible/known-access.txt ansible/granted-access.json ansible/playbook.log \
        ansible/applied-settings.json ansible/new-cluster \
        ansible/known-cluster.json ansible/web-tokens*.toml -user 0 "$@"
    find raftpi installer ansible scripts -path '*/__pycache__*' -user 0 "$@"
} 2>/dev/null

# With `sudo -E`, and on macOS, root has the owner's home directory.
find_in_home() {
    [ "$(owner_of "${HOME:-/}")" = "$owner" ] || return 0
    find "$HOME/.ansible" "$HOME/.config/raftpi" -user 0 "$@"
    find "$HOME/.config" "$HOME/.local" "$HOME/.local/bin" "$HOME/.ssh/known_hosts" -prune -user 0 "$@"
} 2>/dev/null

quoted() { printf "'%s'" "$(printf '%s' "$1" | sed "s/'/'\\\\''/g")"; }

owner=$(owner_of .)
user=$(id -u)
if [ "${owner%:*}" = 0 ]; then exec "$@"; fi
if [ "$user" -ne 0 ] && [ -z "$(find_in_clone -print)" ]; then exec "$@"; fi

# Ctrl-C ends the command too. This script must outlast it.
trap : INT HUP TERM
"$@"
code=$?

if [ "$user" -eq 0 ]; then
    find_in_clone -exec chown -h "$owner" {} +
    find_in_home -exec chown -h "$owner" {} +
elif [ "$code" -ne 0 ]; then
    {
        echo
        echo 'Some files in this clone belong to root, probably from a run with sudo. If the error'
        echo 'above is about a permission, this repairs it:'
        echo "    sudo chown -R $owner $(quoted "$PWD")"
    } >&2
fi
exit "$code"
