#!/bin/sh
# Runs a command as a strict container would: as process 1, on a read-only file system with one folder to write to,
# as a user without any rights. Needs root.
#
#   unshare --pid --fork --mount --mount-proc sh container.sh ROOT WRITABLE COMMAND...
#
# ROOT: an empty folder. WRITABLE: a folder that becomes empty memory for this command.
set -e
root=$1 writable=$2
shift 2
mount --bind / "$root"
mount -o remount,bind,ro "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mount -t tmpfs -o mode=1777 tmpfs "$root$writable"
exec chroot "$root" setpriv --reuid=1000 --regid=1000 --clear-groups --no-new-privs --bounding-set=-all "$@"
