# Print facts about this board as lines NAME=VALUE, and change nothing. The arguments are the
# addresses of all boards. This is a shell script, because an old system may have no Python.
echo "user=$(id -un)"
echo "hostname=$(uname -n)"
# Unlike the machine id, this differs also between copies of one SD card.
echo "boot_id=$(cat /proc/sys/kernel/random/boot_id)"
echo "system=$(. /etc/os-release && echo "$PRETTY_NAME")"
echo "python=$(/usr/bin/python3 -I -c 'import sys; print("%d.%d" % sys.version_info[:2])' 2>/dev/null)"
[ -r /proc/device-tree/model ] && echo "model=$(tr -d '\000' </proc/device-tree/model)"
ls /dev/gpiochip* >/dev/null 2>&1 && echo "gpio=yes"
for interface in /sys/class/net/*; do
    [ -e "$interface/wireless" ] && [ "$(cat "$interface/operstate")" = up ] && echo "wifi=yes"
done
systemctl list-jobs --no-legend | grep -q ' cloud-' && echo "first_boot=yes"
[ -e /etc/raftpi/raftpi.toml ] && echo "installed=yes"
systemctl -q is-active avahi-daemon && grep -q '^hosts:.*mdns' /etc/nsswitch.conf && echo "mdns=yes"
command -v sudo >/dev/null && echo "sudo=yes"
# nss-mdns first waits for the name server, which may be silent. The second try is for a slow one.
resolves() {
    RES_OPTIONS=timeout:1 timeout 10 getent ahosts "$1" || timeout 10 getent ahosts "$1"
}
echo "unresolved=$(for address; do
    { resolves "$address" >/dev/null || echo "$address"; } &
done | xargs)"
echo "time_s=$(date +%s)"
