# Reads and writes the mark of an unfinished restore (docs/FORMAT.md). The first argument is:
#
#   look [DATA]          print facts as lines NAME=VALUE. DATA is the data directory
#   begin [only-keys]    mark a board before a restore installs it, or only stops it
#   note LINE            record the backup and the cluster that has its keys
#   follow OLD NEW       if the note names the cluster OLD, let it name NEW, which was recovered from it
#   end                  delete the mark, and the copy of the backup
set -e
umask 022
mark=/opt/raftpi/restoring

is_installed() {
    [ -e /etc/raftpi/raftpi.toml ] && [ -e /etc/systemd/system/raftpi.service ] &&
        { [ ! -e $mark ] || [ -e $mark/only-keys ]; }
}

write_note() {
    echo "$1" >$mark/keys-taken.new
    sync
    mv $mark/keys-taken.new $mark/keys-taken
    sync
}

case $1 in
look)
    is_installed || echo "incomplete=yes"
    [ -e $mark ] || exit 0
    echo "restoring=$(cat $mark/keys-taken 2>/dev/null)"
    [ -z "$2" ] || [ -e "$2/identity" ] || echo "awaits_data=yes"
    ;;
begin)
    mkdir -p $mark
    if [ "$2" = only-keys ]; then : >$mark/only-keys; else rm -f $mark/only-keys; fi
    sync
    ;;
note)
    write_note "$2"
    ;;
follow)
    [ -e $mark/keys-taken ] || exit 0
    read -r checksum cluster <$mark/keys-taken
    [ "$cluster" != "$2" ] || write_note "$checksum $3"
    ;;
end)
    rm -rf /opt/raftpi/restore $mark
    # Otherwise the daemon would report the mark for some more seconds.
    systemctl try-reload-or-restart --no-block raftpi
    sync
    ;;
esac
