# Reads and writes the mark of an unfinished restore (docs/FORMAT.md). The first argument is:
#
#   look [DATA]          print facts as lines NAME=VALUE. DATA is the data directory
#   begin                mark a board before a restore installs it
#   note LINE INSTALLS   record the backup and the cluster that has its keys. INSTALLS is True or False
#   end                  delete the mark, and the copy of the backup
set -e
umask 022
mark=/opt/raftpi/restoring

is_installed() {
    [ -e /etc/raftpi/raftpi.toml ] && [ -e /etc/systemd/system/raftpi.service ] &&
        { [ ! -e $mark ] || [ -e $mark/only-keys ]; }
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
    rm -f $mark/only-keys
    sync
    ;;
note)
    mkdir -p $mark
    [ "$3" = True ] || : >$mark/only-keys
    echo "$2" >$mark/keys-taken.new
    sync
    mv $mark/keys-taken.new $mark/keys-taken
    sync
    ;;
end)
    rm -rf /opt/raftpi/restore $mark
    # Otherwise the daemon would report the mark for some more seconds.
    systemctl try-reload-or-restart --no-block raftpi
    ;;
esac
